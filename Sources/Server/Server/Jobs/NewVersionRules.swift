internal import Codec
internal import Explain
internal import Model
internal import Replica
internal import State

// Rules that bind new versions only. A version that is already stored can still be started, applied unchanged and reverted.
extension JobAdmission {
  /// What would make a new version of a canonical job lose data or run with a wrong setting.
  func newVersionProblems(of job: Job, in state: StateReader) -> [String] {
    // A revert must not leave behind what the current version keeps.
    let renamings = job.renamingProblems(in: state)
    let isKept = state.job(job.key)?.spec.value.hasSafeDefaults == true

    let problems =
      job.canaryWriterProblems(in: state) + job.canaryVolumeProblems(in: state)
      + renamings + job.highIndexProblems(in: state) + StandaloneChecks.newVersionProblems(of: job)
    if isKept, repeatsStoredVersion(job, in: state, among: { !$0.hasSafeDefaults }) {
      return renamings + job.firstEditionProblems(in: state)
    }
    if problems.isEmpty || !repeatsStoredVersion(job, in: state, among: { _ in true }) { return problems }
    return isKept ? renamings : []
  }

  /// Gives a canonical job its edition. It stays in the first if it repeats a version of that edition, and while some server
  /// could not store another.
  func setEdition(of job: inout Job, in state: StateReader) {
    // Cluster trust came with the same format.
    let canBeStored: Bool = state.logFormat >= LogFormat.safeDefaults || raftStatus.supportsClusterTrust
    if canBeStored, !repeatsStoredVersion(job, in: state, among: { !$0.hasSafeDefaults }) {
      job.edition = Job.newestEdition
    } else {
      job = job.inFirstEdition
    }
  }

  private func repeatsStoredVersion(_ job: Job, in state: StateReader, among isCandidate: (Job) -> Bool) -> Bool {
    (state.job(job.key)?.versions ?? []).map(\.spec.value).filter(isCandidate).contains { version in
      // An earlier release may have stored the version with other defaults. Completing it fails only for an oversized job.
      var stored = try? completed(version, namespace: job.key.namespace)
      stored?.addIdentityLifetimes()
      return stored?.repeats(job) == true
    }
  }
}
