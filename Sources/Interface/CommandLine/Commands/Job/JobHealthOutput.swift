internal import Codec
internal import Model

// What `job status` shows of the servers' judgement. It follows Nomad's lines and columns, so that scripts find those where they
// were. Nomad has no judgement, and a token that only lists jobs gets none: it is left out then.

/// The health of the listed jobs, as further columns of a table.
struct HealthColumns {
  private let byJob: [[String]: JobHealth]
  private let showsReason: Bool

  /// No columns.
  init() { (byJob, showsReason) = ([:], false) }

  init(_ invocation: Invocation, prefix: String = "", namespace: String? = nil) {
    let query: [String: String] = prefix.isEmpty ? [:] : ["prefix": prefix]
    let all: [JobHealth] = (try? invocation.client.get("/v1/jobs/health", query, namespace: namespace)) ?? []
    byJob = Dictionary(all.map { ([$0.namespace, $0.jobID], $0) }) { first, _ in first }
    showsReason = invocation.has("verbose")
  }

  var header: [String] { byJob.isEmpty ? [] : ["Health", "Passing"] + (showsReason ? ["Reason"] : []) }

  func cells(of job: JobListStub) -> [String] {
    guard let health = byJob[[job.namespace, job.id]] else { return header.map { _ in "" } }
    return [health.status.rawValue, health.wanted > 0 ? "\(health.passing)/\(health.wanted)" : "-"]
      + (showsReason ? [health.reason] : [])
  }
}

/// The lines at the end of a job's first block.
func healthPairs(_ health: JobHealth?, _ invocation: Invocation) -> [(key: String, value: String)] {
  guard let health else { return [] }
  let counts: String = health.wanted > 0 ? " (\(health.passing) of \(health.wanted) passing)" : ""
  let allocation: String = health.allocID.isNone ? "" : " (allocation \(invocation.shown(health.allocID)))"
  return [("Health", health.status.rawValue + counts)]
    + (health.reason.isEmpty ? [] : [("Reason", health.reason + allocation)])
}

/// The counts of each group, unless all is well.
func printGroupHealth(_ health: JobHealth?, _ terminal: Terminal) {
  guard let groups = health?.groups, groups.contains(where: { !$0.reason.isEmpty }) else { return }
  // The reason of a single group has been printed.
  let reasons: Int = groups.count > 1 ? 1 : 0
  terminal.print("\n" + terminal.bold("Health"))
  terminal.print(
    Table.columns(
      ["Group", "Wanted", "Running", "Passing"] + ["Reason"].prefix(reasons),
      groups.map { [$0.name, "\($0.wanted)", "\($0.running)", "\($0.passing)"] + [$0.reason].prefix(reasons) }))
}

/// What the allocation wrote last that an unhealthy job's reason names.
func printLastOutput(_ health: JobHealth?, beside deployment: Deployment?, _ invocation: Invocation) {
  guard let health, !health.allocID.isNone, [.degraded, .failing, .failed].contains(health.status) else { return }
  // A deployment that has not succeeded shows its failures itself.
  if let deployment, !deployment.id.isNone, deployment.status != .successful { return }

  let lines: [Printed] = invocation.lastOutput(of: health.allocID, namespace: health.namespace)
  if lines.isEmpty { return }
  let terminal: Terminal = invocation.terminal
  terminal.print("\n" + terminal.bold("Last Output of Allocation \(invocation.shown(health.allocID))"))
  terminal.print(lines.joined(separator: "\n"))
}
