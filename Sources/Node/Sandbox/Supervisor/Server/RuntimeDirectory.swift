import Isolation
import Linux

/// The supervisor's memory outside itself: one directory per task in a root-only place, written so that whoever comes
/// next (after an upgrade, a crash, a SIGKILL) finds every task and how it ended.
///
/// ```
/// <runtime>/lock              flock: one supervisor at a time
/// <runtime>/supervisor.sock
/// <runtime>/boot              which start of the host the rest is of
/// <runtime>/end               how that start ended, see BootEnd.swift
/// <runtime>/templates/        what all tasks share read-only: device nodes, covers for masked paths
/// <runtime>/tasks/<id>/record what was asked, pid and start time; replaced whole
/// <runtime>/tasks/<id>/exit   how it ended, from then until acknowledged
/// <runtime>/tasks/<id>/status the in-task init or the keeper writes the task's wait status here
/// <runtime>/tasks/<id>/out, err   FIFOs behind the task's stdout and stderr
/// <runtime>/tasks/<id>/commands   the socket on which the init takes commands, see InitSessions.swift
/// <runtime>/tasks/.spare-…        the same of a child that waits for a task, see Spares.swift
/// ```
///
/// There is nothing to compact and nothing to replay: a task's directory exists exactly as long as the task matters.
struct RuntimeDirectory {
  let path: String

  var lockPath: String { path + "/lock" }
  var socketPath: String { path + "/supervisor.sock" }
  var templatesPath: String { path + "/templates" }
  var tasksPath: String { path + "/tasks" }
  var end: BootEnd { BootEnd(runtimeDirectory: path) }

  func prepare() throws(SystemError) {
    try Files.makeDirectories(path, permissions: 0o700)
    let status = try FileStatus.of(path, followLink: false)
    guard status.kind == .directory, status.uid == 0, status.permissions & 0o022 == 0 else {
      throw SystemError(
        "use", path, .permissionDenied, advice: "the runtime directory must belong to root and be writable by root only"
      )
    }
    try Files.makeDirectories(templatesPath, permissions: 0o700)
    try Files.makeDirectories(tasksPath, permissions: 0o700)
  }

  /// Whether what is here is of this start of the host; from now on it is.
  func noteBoot() throws(SystemError) -> Bool {
    let id = try Proc.bootID() + "\n"
    let before = try? Files.readText(path + "/boot")
    if before != id { try Files.replace(path + "/boot", with: Array(id.utf8)) }
    return before == nil || before == id
  }

  /// Whether the host has started again since the last supervisor. No recorded task runs then, and a power cut may have emptied records.
  func isOfEarlierBoot() throws(SystemError) -> Bool {
    guard let noted = try? Files.readText(path + "/boot") else { return false }
    return try noted != Proc.bootID() + "\n"
  }

  func task(_ id: String) -> TaskDirectory { TaskDirectory(path: "\(tasksPath)/\(id)") }

  /// The ids of all task directories, sorted.
  func taskIDs() throws(SystemError) -> [String] {
    try FileDescriptor.open(tasksPath, [.readOnly, .directory]).entries()
      .filter { $0.kind == .directory && TaskSpec.isValid(id: $0.name) }.map(\.name).sorted()
  }
}

extension RuntimeDirectory {
  /// Removes what a supervisor that was killed has left of children without a task.
  func removeSpares() throws(SystemError) {
    for entry in try FileDescriptor.open(tasksPath, [.readOnly, .directory]).entries()
    where entry.name.hasPrefix(".spare-") {
      try task(entry.name).remove()
    }
  }
}

/// One task's directory.
struct TaskDirectory {
  let path: String

  var recordPath: String { path + "/record" }
  var outputPath: String { path + "/out" }
  var errorPath: String { path + "/err" }

  func create(withLogs: Bool) throws(SystemError) {
    try FileDescriptor.open(Files.parent(of: path), [.readOnly, .directory])
      .makeDirectory(String(path.split(separator: "/").last ?? ""), permissions: 0o700)
    let directory = try FileDescriptor.open(path, [.readOnly, .directory])
    if withLogs {
      try directory.makeFIFO("out")
      try directory.makeFIFO("err")
    }
  }

  /// A new, empty status file, open for the init or the keeper. On a full disk this fails before the task runs, not after it ended.
  func createStatus() throws(SystemError) -> FileDescriptor {
    let file = try FileDescriptor.open(path + "/status", [.writeOnly, .create, .truncate])
    try file.writeAll([UInt8](repeating: 0, count: 8))
    return file
  }

  func readStatus() -> WaitStatus? {
    (try? Files.read(path + "/status", limit: 64)).flatMap { InTaskInit.status(in: $0) }
  }

  /// The first record. A reader sees all of it or none. It is not synced, because no task outlives a power cut.
  func create(_ record: TaskRecord) throws(SystemError) {
    assert(record.pid > 0 && !record.cgroup.isEmpty, "a task is recorded when it has a process and a cgroup")
    let draft = path + "/first-record"
    try FileDescriptor.open(draft, [.writeOnly, .create, .exclusive]).writeAll(record.encoded)
    try Files.rename(draft, to: recordPath)
  }

  func write(_ record: TaskRecord) throws(SystemError) { try Files.replace(recordPath, with: record.encoded) }
  func write(_ exit: TaskExit) throws(SystemError) { try Files.replace(path + "/exit", with: exit.encoded) }

  /// Returns nil if there is no record: the task has not begun, or has been forgotten.
  /// - Throws: if the record cannot be read or is damaged. Its task may be running.
  func readRecord() throws(SystemError) -> TaskRecord? {
    let bytes: [UInt8]
    do { bytes = try Files.read(recordPath) } catch {
      if error.errno == .noSuchFile { return nil }
      throw error
    }

    // A record that was cut between two fields still decodes.
    if let record = try? TaskRecord(decoding: bytes), record.pid > 0, !record.cgroup.isEmpty { return record }
    throw SystemError(
      "read", recordPath, .protocolError,
      advice: "this task's record is damaged. Kill serai-supervisor: the next one ends this task, and keeps the others")
  }

  func readExit() -> TaskExit? { (try? Files.read(path + "/exit")).flatMap { try? TaskExit(decoding: $0) } }

  func remove() throws(SystemError) { try Files.removeTree(path) }
  /// Removes the directory of what has not become a task. The next supervisor tries again.
  func discard() { logFailure(of: "remove \(path)", remove) }
}

/// What the next supervisor needs to know of a task.
struct TaskRecord: WireValue, Equatable {
  var spec: TaskSpec
  var pid: Int32 = 0
  /// With the pid it names the process (see Proc.startTime).
  var startTime: UInt64 = 0
  var startedNanoseconds: Int64 = 0
  /// False until the command has been executed.
  var isRunning = false
  var notes: [String] = []
  /// The cgroup, relative to the hierarchies' mount points.
  var cgroup: String
  var keeper: Keeper.Identity?

  init(spec: TaskSpec, cgroup: String) {
    self.spec = spec
    self.cgroup = cgroup
  }

  /// A command that is run in the task later brings these variables along.
  private var specWithoutSecrets: TaskSpec {
    if spec.secretVariables.isEmpty { return spec }
    let names = Set(spec.secretVariables.map { Array($0.utf8) })
    var stored = spec
    (stored.secretVariables, stored.sandbox.command.arguments) = ([], [])
    stored.sandbox.command.environment.removeAll { names.contains(Array($0.utf8.prefix { $0 != UInt8(ascii: "=") })) }
    return stored
  }

  static var blank: Self { Self(spec: .blank, cgroup: "") }

  mutating func fields(_ list: inout WireFields) {
    spec = list.value(1, specWithoutSecrets)
    list.field(2, &pid)
    list.field(3, &startTime)
    list.field(4, &startedNanoseconds)
    list.field(5, &isRunning)
    list.field(6, &notes)
    list.field(7, &cgroup)
    list.field(20, &keeper)
  }
}
