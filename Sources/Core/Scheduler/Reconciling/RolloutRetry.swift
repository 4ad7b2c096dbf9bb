import Codec
import Model
package import State

extension StateReader {
  /// Whether registering a job makes a new version even if nothing in it has changed. A failed deployment never resumes, so that
  /// is how it is tried again when its cause lay outside the job.
  package func retriesUnchangedJob(_ key: JobKey) -> Bool {
    currentDeployment(ofJob: key).map(isWorthRetrying) ?? false
  }

  /// Whether a deployment has failed for a cause that may be gone.
  func isWorthRetrying(_ deployment: Deployment) -> Bool {
    guard deployment.status == .failed else { return false }

    // The image or the variable that was missing may be there now.
    if deployment.hasFailedToPrepare { return true }

    // So may the capacity. A failure without an allocation is that of a group that found no place.
    if !deployment.failures.isEmpty, deployment.failures.allSatisfy(\.allocationID.isNone) { return true }

    // Rule 4: a drain releases a rollout from a bad node. The failures outlast their allocations, but have only the nodes' names.
    let blamed = Set(deployment.failures.map(\.nodeName))
    guard !blamed.isEmpty, !blamed.contains("") else { return false }

    return !nodes.lazy.map(\.value.value).contains {
      blamed.contains($0.name) && $0.status == .ready && $0.schedulingEligibility == .eligible
    }
  }
}
