internal import Codec
internal import Lifecycle
internal import Log
internal import Runner
internal import Workload

extension Client {
  /// Without servers, allocations that say so (`stop_on_client_after`) are ended after a time: the servers start others
  /// in their place.
  func serversAreReached(_ reached: Bool) {
    if reached {
      silence?.watch.cancel()
      silence = nil
    } else if silence == nil {
      silence = (.now, chore(after: .zero) { await $0.endWhatMayNotRunAlone() })
    }
  }

  /// Ends the allocations whose time is up. Returns when to look again; nil while servers are reached.
  private func endWhatMayNotRunAlone() async -> Duration? {
    guard let silence else { return nil }
    let silent = Moment.now.steady - silence.since.steady
    for (id, runner) in runners {
      guard let limit = await runner.stopOnClientAfter, silent >= limit, await !runner.isStopping else { continue }
      log.warn(
        "stopping an allocation: no server was reached within stop_on_client_after", ["alloc_id": id.description])
      await runner.stop()
    }
    return .milliseconds(500)
  }
}
