import Codec
import Model

extension JobKey {
  /// The words that name the job in an offered command.
  package var asCommandTarget: String { commandTarget(id, in: namespace) }
}

extension StoredJob {
  /// What ends the wait after the deployment of the current version has failed.
  package var remedyForFailedDeployment: String {
    let remedy = "run a new version of the job"
    let earlier = versions.dropFirst()
    let proven: UInt64? = records?.groups.values.compactMap(\.rollout.proven).min()
    let target = earlier.first(where: \.stable) ?? earlier.first { $0.spec.value.version == proven }
    guard let target, let version = target.spec.value.version else { return remedy }

    // The same revert again would make no version. A changed `meta` also replaces the instances that the failure has left sick.
    if isUnchanged(by: target.reverted) {
      return "its specification has worked as version \(version), so mend what has changed outside the job, "
        + "then \(remedy), for example with a changed `meta`"
    }

    return "\(remedy), or roll back with `serai job revert \(key.asCommandTarget) \(version)`"
  }
}
