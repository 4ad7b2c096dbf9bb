package import Scheduler
package import State

extension VolumeMoveRequest.Refusal {
  /// In the words that `job why` has for a failed placement.
  package func sentence(_ state: StateReader) -> String {
    switch self {
    case .volume(let text): return text
    case .user(let key, let group, let reason):
      let start = "job \"\(key.id)\" could not run where its volume can go"
      guard let job = state.job(key), let reason else { return start }

      let words = WaitWords(job: job, state: state, namesJobs: false, isOfMove: true)
      return "\(start): \(words.sentence(for: reason, of: group))"
    }
  }
}
