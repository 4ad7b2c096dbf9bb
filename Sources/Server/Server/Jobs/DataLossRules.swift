internal import Codec
internal import Explain
internal import Model
internal import State

extension JobAdmission {
  /// What would make a new version of a canonical job lose data.
  ///
  /// A version that is already stored passes, so that its job can still be started, applied unchanged and reverted.
  func dataLossProblems(of job: Job, in state: StateReader) -> [String] {
    let problems = job.ephemeralMountProblems + job.canaryWriterProblems(in: state)
    guard !problems.isEmpty, let stored = state.job(job.key) else { return problems }

    // An earlier release may have stored the version with other defaults. Completing it fails only for an oversized job.
    let isStored = stored.versions.contains { version in
      (try? completed(version.spec.value, namespace: job.key.namespace))?.repeats(job) == true
    }
    return isStored ? [] : problems
  }
}
