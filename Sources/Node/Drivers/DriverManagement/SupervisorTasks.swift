package import Codec
internal import Drivers
package import Isolation
package import Linux
internal import Log
package import Supervisor

/// What the supervisor has of a task.
package struct FoundTask: Sendable {
  package var attempt: Int
  package var pid: Int
  package var startedAt: Timestamp
  package var hasEnded: Bool
  /// The signal that asks the task to end; 0 if it is not known.
  package var stopSignal: Int

  package init(attempt: Int, pid: Int, startedAt: Timestamp, hasEnded: Bool, stopSignal: Int) {
    self.attempt = attempt
    self.pid = pid
    self.startedAt = startedAt
    self.hasEnded = hasEnded
    self.stopSignal = stopSignal
  }
}

/// The tasks that the supervisor has, as an agent finds them that begins: each belongs to an allocation that the
/// database or the servers know, or is ended.
package struct SupervisorTasks: Sendable {
  private let link: SupervisorLink
  private let log: Logger

  private let endExternal: @Sendable (String) async -> Void

  /// - Parameter endExternal: ends an attempt if a plugin runs it; the supervisor has only the drain of such a one.
  init(link: SupervisorLink, log: Logger, endExternal: @escaping @Sendable (String) async -> Void = { _ in }) {
    self.endExternal = endExternal
    self.link = link
    self.log = log
  }

  /// All of them, by allocation; empty when the supervisor cannot be asked (then nothing of an earlier agent can run).
  package func byAllocation() async -> [Identifier: [TaskStatus]] {
    do throws(SupervisorError) {
      let all = try await link.list()
      return Dictionary(grouping: all) { AttemptID($0.id)?.allocation ?? .none }
    } catch {
      log.error("failed to ask the supervisor for its tasks", ["error": error.message])
      return [:]
    }
  }

  /// The host ids that they have, by allocation. The database lacks those of a task that started just before its agent died.
  /// - Throws: unless the ids of all tasks are known. An agent that went on could give a running task's ids to another.
  package func userIDs() async throws(SystemError) -> [String: UserNamespace] { try await link.userIDs() }

  /// The latest attempt of each of an allocation's tasks; older ones are ended and forgotten.
  /// - Parameter names: the tasks that the allocation's group has.
  package func latest(of tasks: [TaskStatus], names: [String]) -> [String: FoundTask] {
    var latest: [String: (attempt: AttemptID, status: TaskStatus)] = [:]
    var stale: [TaskStatus] = []
    for status in tasks {
      guard let attempt = AttemptID(status.id), let name = names.first(where: { attempt.isOf(task: $0) }) else {
        stale.append(status)
        continue
      }
      if let other = latest[name] {
        stale.append(other.attempt.attempt < attempt.attempt ? other.status : status)
        if other.attempt.attempt > attempt.attempt { continue }
      }
      latest[name] = (attempt, status)
    }
    end(stale)
    return latest.mapValues { attempt, status in
      let hasEnded = if case .exited = status.state { true } else { false }
      return FoundTask(
        attempt: attempt.attempt, pid: Int(status.pid), startedAt: Timestamp(nanoseconds: status.startedNanoseconds),
        hasEnded: hasEnded, stopSignal: Int(status.stopSignal))
    }
  }

  /// Ends tasks that nobody wants, and lets the supervisor forget them.
  /// - Returns: what finishes when they have ended, each for one.
  @discardableResult package func end(_ tasks: [TaskStatus]) -> [Task<Void, Never>] {
    tasks.map { task in
      log.warn("stopping a task that belongs to no known allocation", ["task": task.id])
      return Task {
        await endExternal(task.id)
        do throws(SupervisorError) {
          if case .exited = task.state {} else { try await link.connection().kill(task.id) }
          _ = try await link.wait(for: task.id)
          try await link.acknowledge(task.id)
        } catch {
          log.warn("stopping a task that belongs to no known allocation", ["task": task.id, "error": error.message])
        }
      }
    }
  }
}
