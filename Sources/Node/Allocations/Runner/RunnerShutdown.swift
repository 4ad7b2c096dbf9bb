internal import Async
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Log
internal import Model
internal import Workload

/// Stops an allocation's tasks because the host shuts down.
extension AllocationRunner {
  /// Time beyond the job's own delays: for the servers' confirmation, the kernel and the last output.
  private static let shutdownMargin: Nanoseconds = .seconds(30)

  /// Returns when no process is left. One that SIGKILL does not end is given up, so that the shutdown cannot hang.
  package func stopForHostShutdown() async {
    if machine.finished { return }
    handle(.hostShutdown)

    var limit: Nanoseconds = Self.shutdownMargin
    for settings in machine.members.values.map(\.machine.settings) {
      limit = limit + settings.groupShutdownDelay + settings.shutdownDelay + settings.killTimeout
    }
    let hasStopped: Bool = await waitUntil(within: .nanoseconds(limit.count)) { !machine.mayHaveProcesses }
    if !hasStopped { log.error("failed to stop all tasks before the host's shutdown") }
  }

  /// Says how the supervisor is to stop the task if the host shuts down while no agent runs.
  func addStopSettings(to request: inout TaskStart) {
    guard let settings = machine.members[request.taskName]?.machine.settings else { return }
    request.killSignal = settings.killSignal.isEmpty ? nil : SignalNames.number(settings.killSignal)
    request.killTimeout = settings.killTimeout
    request.stopRank = machine.stopRank(of: request.taskName)
  }
}
