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
    let target = earlier.first(where: \.stable) ?? earlier.first { !isUnchanged(by: $0.reverted) }
    guard let version = target?.spec.value.version else { return remedy }

    return "\(remedy), or roll back with `serai job revert \(key.asCommandTarget) \(version)`"
  }
}
