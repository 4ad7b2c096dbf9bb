internal import Codec
internal import Model

let nodeIntroCreate = Command(
  path: ["node", "intro", "create"], summary: "Create an introduction token for new nodes",
  details: """
    A node shows the token when it first registers. Only the token goes to standard
    output, so it can be redirected to <data_dir>/client/intro_token.jwt. With ACLs
    this needs node:write.
    """,
  flags: [
    .value("node-name", "name", "The only node name that may use the token. Default: any."),
    .value("node-pool", "name", "The pool that the token admits to. Default: default."),
    .value("ttl", "duration", "The token's lifetime. Default: the servers' default_identity_ttl."),
  ] + readFlags
) { invocation in
  var request = IntroductionTokenRequest()
  request.nodeName = invocation.parsed.value("node-name") ?? ""
  request.nodePool = invocation.parsed.value("node-pool") ?? ""
  request.ttl = try invocation.parsed.duration("ttl") ?? .zero
  let answer: IntroductionTokenResponse = try invocation.client.put(
    "/v1/acl/identity/client-introduction-token", body: request)
  if try invocation.printedRaw(JSON.encode(answer)) { return 0 }
  if invocation.terminal.isScreen { invocation.terminal.print("Successfully generated client introduction token:\n") }
  invocation.terminal.print(answer.jwt)
  return 0
}
