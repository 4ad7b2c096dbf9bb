internal import Codec
internal import Model

let aclCan = Command(
  path: ["acl", "can"], arguments: "<capability> [<object>]",
  summary: "Check a capability and show the rule that decides",
  details: """
    The capability is one of a namespace rule, such as submit-job, or has the kind
    of its rule before it: variables:read, node_pool:write, node:read,
    host_volume:mount-readonly, operator:snapshot-save. The object is the
    namespace, variable path, node pool or host volume. A variable's namespace,
    and the default for the others, come from -namespace.

    The exit status is 0 if it is allowed, 1 if it is denied, and 2 on an error.
    """,
  flags: readFlags + [
    .value("accessor", "id", "Check this token, or \"anonymous\", instead of your own. Needs a management token.")
  ], completes: .oneOf(Capability.allCases.map(\.rawValue)), failureStatus: 2
) { invocation in
  try invocation.expectArguments(1...2)
  var query: [String: String] = ["capability": invocation.arguments[0]]
  query["object"] = invocation.arguments.dropFirst().first
  query["accessor"] = invocation.parsed.value("accessor")
  let bytes: [UInt8] = try invocation.client.raw("/v1/acl/can", query)
  let decision = try JSON.decode(ACLDecision.self, from: bytes)
  if try !invocation.printedRaw(bytes) {
    invocation.terminal.print("\(decision.isAllowed ? "allowed" : "denied"): \(decision.reason)")
  }
  return decision.isAllowed ? 0 : 1
}
