internal import Async
internal import ClientConfig
internal import Codec
internal import Log
internal import Model
internal import Runner
internal import ServerConnection
internal import Supervisor
internal import Workload

extension Client {
  /// Allocations stop in this order, as in a drain, because the earlier ones may need the later ones.
  private enum ShutdownWave: CaseIterable {
    case workloads, systemJobs, storagePlugins

    init(_ plan: AllocationPlan) {
      if !plan.group.csiPlugins.isEmpty {
        self = .storagePlugins
      } else {
        self = plan.job.type == .system ? .systemJobs : .workloads
      }
    }
  }

  /// How long the servers get to confirm the last updates. They may be shutting down too.
  private static let lastUpdateTimeout: Duration = .seconds(3)

  /// Whether systemd is stopping the whole host, and not only this agent.
  public nonisolated var isHostShuttingDown: Bool {
    get async { await BlockingPool.shared.run { SystemdScope.isHostShuttingDown } }
  }

  /// Stops all tasks gracefully. Their allocations stay, and resume after the boot.
  public func stopTasksForHostShutdown() async {
    log.info("the host is shutting down, stopping all tasks")
    isStopping = true

    let end: BootEnd = .init(runtimeDirectory: configuration.runtimeDirectory)
    do { try await BlockingPool.shared.run { try end.noteInterruption() } } catch {
      log.warn("failed to note the shutdown for the next boot", ["error": "\(error)"])
    }

    for wave in ShutdownWave.allCases {
      await withTaskGroup(of: Void.self) { group in
        for runner in runners.values {
          group.addTask { if ShutdownWave(await runner.plan) == wave { await runner.stopForHostShutdown() } }
        }
      }
    }

    _ = await waitUntil(within: Self.lastUpdateTimeout) { runners.keys.allSatisfy(updates.isConfirmed) }
  }
}
