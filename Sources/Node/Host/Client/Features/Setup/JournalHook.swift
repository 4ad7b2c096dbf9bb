internal import Async
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
internal import Workload

/// Copies a container's log files to the host's journal, from where they end when the task starts or is adopted.
final class JournalHook: TaskHook {
  static let name: String = "journal"

  /// Each runs until the task is dead, across its restarts.
  private var copies: [LogKind: Task<Void, Never>] = [:]

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard let problem = await follow(task, in: context) else { return }
    let message: String = "logging: the output is only in the allocation's logs: \(problem)"
    context.report(.driverMessage(message, at: Moment.now.wall), of: task.name)
  }

  func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    guard let problem = await follow(task, in: context) else { return }
    context.log.warn(
      "failed to copy logs to the journal", ["task": task.name, "error": context.redacted(problem, of: task.name)])
  }

  func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    // The last lines get some time; a journal that does not answer must not keep the copies alive.
    let ending: [Task<Void, Never>] = Array(copies.values)
    if ending.isEmpty { return }
    Task {
      await sleep(for: .seconds(60))
      for copy in ending { copy.cancel() }
    }
  }

  func detach() {
    for copy in copies.values { copy.cancel() }
  }

  /// Starts the copies that are not running; returns why that is impossible.
  private func follow(_ task: HookTask, in context: isolated any HookContext) async -> String? {
    guard task.driver.capabilities.runsImages, task.spec.config["logging"] != nil else { return nil }
    let config: JSONObject = context.config(of: task)
    guard let logging = JournalLogging(config: config) else { return nil }
    guard Files.exists(Journal.socketPath) else { return "this node has no \(Journal.socketPath)" }
    let name: String = task.name
    let files = AllocationFiles(directory: context.directory.path, tasks: [name])
    var fields = logging.fields(allocation: context.id, task: name, image: config["image"]?.stringValue ?? "")
    for kind in LogKind.allCases where copies[kind] == nil {
      fields["PRIORITY"] = kind == .stdout ? "6" : "3"
      do {
        let journal: Journal = Journal(fields: fields)
        let reader: LogReader = try await LogReader.open(
          files, task: name, kind: kind, offset: 0, fromEnd: true, follows: true,
          mayGrow: { await context.machine.mayStillWrite(task: name) })
        copies[kind] = Task {
          do { try await Self.copy(reader, to: journal) } catch {
            if !Task.isCancelled {
              context.log.warn("failed to copy logs to the journal", ["error": "\(error)"])
            }
          }
          copies[kind] = nil
        }
      } catch {
        return "\(error)"
      }
    }
    return nil
  }

  private static func copy(_ reader: LogReader, to journal: Journal) async throws {
    var (reader, journal) = (reader, journal)
    while let frame = try await reader.next() { try await journal.write(frame.data.bytes) }
    try await journal.finish()
  }
}
