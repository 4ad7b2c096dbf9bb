internal import Codec
internal import Model

extension Invocation {
  /// What is or was wrong with a deployment, after an empty line; empty if nothing is, or the servers cannot say.
  /// - Parameter waitsForLogs: the deployment has just failed. A task's last output reaches the servers a moment after its end.
  func failureReport(_ deployment: Deployment, waitsForLogs: Bool = false) -> Printed {
    guard deployment.status != .successful else { return "" }
    var failures: [DeploymentFailure] = []
    var index: UInt64 = 0
    for _ in 0..<(waitsForLogs ? 6 : 1) {
      guard
        let answer: (value: [DeploymentFailure], index: UInt64) = try? client.blocking(
          "/v1/deployment/failures/\(deployment.id)", after: index, namespace: deployment.namespace, wait: "500ms")
      else { break }
      (failures, index) = answer
      if !failures.contains(where: { $0.outputSource == DeploymentFailure.stderr && $0.output.isEmpty }) { break }
    }
    if failures.isEmpty { return "" }
    return "\n\nFailures of version \(deployment.jobVersion)\n" + failures.flatMap(lines).joined(separator: "\n")
  }

  /// For a job that was rolled back: why the version before its latest deployment failed.
  func rollbackReport(before latest: Deployment) -> Printed {
    guard latest.jobVersion > 0,
      let all: [Deployment] = try? client.get(
        "/v1/job/\(latest.jobID.pathEncoded)/deployments", namespace: latest.namespace),
      let failed = all.first(where: {
        $0.jobVersion == latest.jobVersion - 1 && $0.jobCreateIndex == latest.jobCreateIndex && $0.wasRolledBack
      })
    else { return "" }
    let cause: Printed = "deployment \"\(shown(failed.id))\" of version \(failed.jobVersion) failed"
    return "\n\nVersion \(latest.jobVersion) is a rollback: \(cause)" + failureReport(failed)
  }

  private func lines(of failure: DeploymentFailure) -> [Printed] {
    let place: Printed =
      failure.allocationID.isNone
      ? "" : ", allocation \"\(shown(failure.allocationID))\" on node \"\(failure.nodeName)\""
    let head: Printed = "* Group \"\(failure.group)\"\(place): \(failure.reason)"
    guard !failure.output.isEmpty else { return [head] }
    let title: String = failure.outputSource == DeploymentFailure.check ? "Output" : "End of \(failure.outputSource)"
    return [head, "  \(title):"] + Printed(lines: failure.output).lines.map { "  | \($0)" }
  }
}
