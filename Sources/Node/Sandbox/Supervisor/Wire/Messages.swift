import Isolation

/// Version of the protocol: both sides must speak the same. Fields may be added without changing it.
let protocolVersion: UInt64 = 1

/// What a client asks. Every request has a number; its answer carries the same one.
enum Request: Equatable {
  /// First on every connection.
  case hello(version: UInt64)
  /// Answered when the command has been executed, or why it was not.
  case start(TaskSpec)
  /// Every task: running ones, and ended ones that have not been acknowledged.
  case list
  case signal(id: String, Int32)
  /// Ends every process of the task; the exit follows as an event.
  case kill(id: String)
  /// Forgets an ended task.
  case acknowledge(id: String)
  case statistics(id: String)
  /// Ends the supervisor; tasks run on, for the next one to adopt.
  case shutdown
  /// Replaces the supervisor's program in place.
  case upgrade(executable: String)
  /// Runs a command inside a running task. The streams come with the message as descriptors: three, or one terminal.
  case execute(id: String, Command, user: String?, terminal: Bool)
  /// Kills the command of this client's `execute` of that number, with its process group. One that has ended is no error.
  case endCommand(request: UInt64)
  /// What these tasks use now; those that do not run are left out.
  case usage(ids: [String])
}

/// What the supervisor answers, or tells without being asked (`number` 0).
enum Reply: Equatable {
  case done
  case failed(SupervisorError)
  case welcome(version: UInt64, pid: Int32, executable: String)
  case task(TaskStatus)
  case tasks([TaskStatus])
  case statistics(CgroupStatistics)
  case started(TaskStatus)
  case exited(id: String, TaskExit)
  /// An `execute` has ended.
  case executed(TaskExit)
  case usage([TaskUsage])
}

/// A request or a reply with the number that pairs them.
struct Numbered<Body: WireValue & Equatable>: WireValue, Equatable {
  var number: UInt64
  var body: Body

  static var blank: Self { Self(number: 0, body: .blank) }

  mutating func fields(_ list: inout WireFields) {
    list.field(1, &number)
    body.fields(&list)
  }
}

extension Request: WireValue, WireChoice {
  private static let kindTag: Int = 2

  static var blank: Self { .list }
  static let cases: [Self] = [
    .hello(version: 0), .start(.blank), .list, .signal(id: "", 0), .kill(id: ""), .acknowledge(id: ""),
    .statistics(id: ""), .shutdown, .upgrade(executable: ""), .execute(id: "", .blank, user: nil, terminal: false),
    .endCommand(request: 0), .usage(ids: []),
  ]

  var code: UInt64 {
    switch self {
    case .hello: 1
    case .start: 2
    case .list: 3
    case .signal: 4
    case .kill: 5
    case .acknowledge: 6
    case .statistics: 7
    case .shutdown: 9
    case .upgrade: 10
    case .execute: 11
    case .endCommand: 12
    case .usage: 13
    }
  }

  mutating func fields(_ list: inout WireFields) {
    list.choice(Self.kindTag, &self)
    self =
      switch self {
      case .list, .shutdown: self
      case .hello(let version): .hello(version: list.value(3, version))
      case .start(let spec): .start(list.value(4, spec))
      case .signal(let id, let signal): .signal(id: list.value(5, id), list.value(6, signal))
      case .kill(let id): .kill(id: list.value(5, id))
      case .acknowledge(let id): .acknowledge(id: list.value(5, id))
      case .statistics(let id): .statistics(id: list.value(5, id))
      case .upgrade(let executable): .upgrade(executable: list.value(8, executable))
      case .execute(let id, let command, let user, let terminal):
        .execute(
          id: list.value(5, id), list.value(9, command), user: list.value(10, user), terminal: list.value(11, terminal))
      case .endCommand(let request): .endCommand(request: list.value(12, request))
      case .usage(let ids): .usage(ids: list.value(5, ids))
      }
  }

  /// Whether a message asks for a start: without reading what is to be started.
  static func isStart(_ message: [UInt8]) -> Bool {
    (try? WireReader(message[...]).last(kindTag).asNumber()) == Request.start(.blank).code
  }
}

extension Reply: WireValue, WireChoice {
  static var blank: Self { .done }
  static let cases: [Self] = [
    .done, .failed(.blank), .welcome(version: 0, pid: 0, executable: ""), .task(.blank), .tasks([]),
    .statistics(.blank), .started(.blank), .exited(id: "", .blank), .executed(.blank), .usage([]),
  ]

  var code: UInt64 {
    switch self {
    case .done: 1
    case .failed: 2
    case .welcome: 3
    case .task: 4
    case .tasks: 5
    case .statistics: 6
    case .started: 7
    case .exited: 8
    case .executed: 9
    case .usage: 10
    }
  }

  mutating func fields(_ list: inout WireFields) {
    list.choice(2, &self)
    self =
      switch self {
      case .done: self
      case .failed(let error): .failed(list.value(3, error))
      case .welcome(let version, let pid, let executable):
        .welcome(version: list.value(4, version), pid: list.value(5, pid), executable: list.value(10, executable))
      case .task(let status): .task(list.value(6, status))
      case .tasks(let all): .tasks(list.value(6, all))
      case .statistics(let statistics): .statistics(list.value(7, statistics))
      case .started(let status): .started(list.value(6, status))
      case .exited(let id, let exit): .exited(id: list.value(8, id), list.value(9, exit))
      case .executed(let exit): .executed(list.value(9, exit))
      case .usage(let all): .usage(list.value(11, PackedUsage(tasks: all)).tasks)
      }
  }
}
