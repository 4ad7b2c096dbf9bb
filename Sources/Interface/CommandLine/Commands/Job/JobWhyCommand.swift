import Codec
import Model

let jobWhy = Command(
  path: ["job", "why"], arguments: "<job>", summary: "Explain why a job is not placed and what would help",
  flags: readFlags + [verboseFlag], completes: .jobs
) { invocation in
  let client = invocation.client
  let identity = try invocation.job(try invocation.onlyArgument(), .reading)
  let bytes = try client.raw("/v1/job/\(identity.id.pathEncoded)/why", namespace: identity.namespace)
  guard let response = try invocation.decode(JobWhyResponse.self, bytes) else { return 0 }
  let terminal = invocation.terminal
  var waiting: [String] = response.waiting
  if response.groups.isEmpty, response.reasons.isEmpty {
    terminal.print("All groups of job \"\(response.jobID)\" are placed")
    let health: JobHealth? = try? client.get("/v1/job/\(identity.id.pathEncoded)/health", namespace: identity.namespace)
    if let reason = health?.reason, !reason.isEmpty {
      terminal.print("* " + reason)
      waiting.removeAll { reason.contains($0) }
    }
  }
  for text in response.reasons { terminal.print("* " + text) }
  for group in response.groups {
    terminal.print(
      terminal.bold("Task Group \"\(group.name)\"")
        + ": \(group.placed) of \(group.desired) placed, \(counted(group.nodes, "node"))"
        + (group.waitReason.isZero ? "" : " (\(group.waitReason.rawValue))"))
    for text in group.reasons { terminal.print("  * " + text) }
    guard invocation.has("verbose") else { continue }
    for relaxation in group.relaxations where !relaxation.requirements.isEmpty {
      let texts: String = relaxation.requirements.map(\.text).joined(separator: "; ")
      terminal.print("  Not met on \(counted(relaxation.opensNodes, "node")): \(texts)")
      for id in relaxation.examples { terminal.print("    \(id)") }
    }
  }
  for text in waiting { terminal.print("* " + text) }
  return 0
}
