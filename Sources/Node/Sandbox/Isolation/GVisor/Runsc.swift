internal import Codec
internal import Glibc
import Linux

/// Calls runsc, from a process inside `RuntimeRoot`.
enum Runsc {
  private static let flags: [String] = [
    "--root=\(RuntimeRoot.state)/containers",
    // The supervisor has put this process into the task's cgroup.
    "--ignore-cgroups",
    // "Host" is the allocation's network namespace. gVisor's own stack would take its addresses from the other tasks, and
    // send raw frames past the network policy.
    "--network=host",
    // For the Task API's socket, and those of sidecars.
    "--host-uds=open",
    // The root is an overlay already.
    "--overlay2=none",
  ]
  private static let nameFile: String = RuntimeRoot.state + "/name"
  private static let allSignals: [Int32] = Array(1...64)

  /// Starts the container and becomes its init. Until then the supervisor counts the task as starting, so no signal or
  /// command comes too early.
  static func start(_ bundle: OCIBundle, as account: Account) throws(SystemError) {
    let configuration: JSONValue = bundle.configuration(
      as: account, mounts: try Proc.mounts(), defaultHostname: try CurrentProcess.hostname())
    try Files.replace(RuntimeRoot.state + "/config.json", with: JSON.encode(configuration))

    // It also names an abstract socket, in a network that other tasks share.
    let name: String = try randomName()
    try Files.replace(nameFile, with: Array(name.utf8))

    let log: String = RuntimeRoot.state + "/errors"
    let pidFile: String = RuntimeRoot.state + "/pid"
    let pid: Int32 = try spawn([
      "--log=\(log)", "run", "--detach", "--bundle=\(RuntimeRoot.state)", "--pid-file=\(pidFile)", name,
    ])
    let status: WaitStatus = .init(reaping: pid)
    guard status.exitCode == 0 else { throw failure(status, log: log) }

    // gVisor's kernel is now a child of this process. It passes signals on to the container, and exits with its status.
    try CurrentProcess.blockSignals(allSignals)
    let program: FileDescriptor = try .inTaskInit()
    try CurrentProcess.execute(
      .file(program.number), arguments: ["serai-init", try Files.readText(pidFile)], environment: [])
  }

  /// Runs a command in the container, and exits with its status.
  static func execute(_ process: OCIProcess, as account: Account) throws(SystemError) {
    let container: String = try Files.readText(nameFile)
    let directory: String = RuntimeRoot.state + "/" + (try randomName())
    let processFile: String = directory + "/process.json"
    let pidFile: String = directory + "/pid"
    try Files.makeDirectories(directory)
    try Files.replace(processFile, with: JSON.encode(process.description(as: account)))

    // The supervisor cancels a command by killing this process group, which does not reach into gVisor. So a watcher
    // outside of the group waits for this process to go.
    let own: ProcessHandle = try .open(pid: getpid())
    switch try cloneProcess(namespaces: []) {
    case .child:
      try? killCommand(in: container, pidFile: pidFile, after: own)
      try? Files.removeTree(directory)
      exitNow(0)
    case .parent(_, let watcher):
      let pid: Int32 = try spawn(["exec", "--process=\(processFile)", "--internal-pid-file=\(pidFile)", container])
      // What the terminal sends is for runsc, which passes it on.
      try CurrentProcess.blockSignals(allSignals)
      let status: WaitStatus = .init(reaping: pid)

      watcher.killAndReap()
      try? Files.removeTree(directory)
      exitNow(status.exitCode ?? 128 + (status.signal ?? 0))
    }
  }

  private static func killCommand(in container: String, pidFile: String, after parent: borrowing ProcessHandle)
    throws(SystemError)
  {
    try CurrentProcess.newSession()
    _ = try poll(parent.descriptor, .readable, timeoutMilliseconds: -1)

    let arguments: [String] = ["kill", "--pid=\(try Files.readText(pidFile))", container, "KILL"]
    _ = WaitStatus(reaping: try spawn(arguments, streams: [nil, nil, nil]))
  }

  private static func spawn(_ arguments: [String], streams: [Int32?] = [0, 1, 2]) throws(SystemError) -> Int32 {
    var request: SpawnRequest = .init(
      path: RuntimeRoot.program, arguments: ["runsc"] + flags + arguments, environment: [])
    request.streams = streams
    return try request.start()
  }

  private static func randomName() throws(SystemError) -> String {
    try Randomness.bytes(16).map { String($0, radix: 16) }.joined()
  }

  /// - Parameter log: a file with one JSON object for each error.
  private static func failure(_ status: WaitStatus, log: String) -> SystemError {
    let lines: [Substring] = ((try? Files.readText(log)) ?? "").split(separator: "\n")
    let messages: [String] = lines.compactMap {
      (try? JSON.decode(JSONObject.self, from: String($0)))?["msg"]?.stringValue
    }
    let ending: String = status.signal.map { "signal \($0)" } ?? "exit code \(status.exitCode ?? 0)"
    let cause: String = messages.last ?? ending
    let hint: String =
      ". If that names no cause, raise the task's memory or pids_limit: gVisor's own memory and threads count against them"
    // A kernel that tries to load the program has had room to start.
    let isAboutProgram: Bool = cause.contains("failed to load")
    return SystemError("start", "gVisor", Errno(rawValue: 0), advice: isAboutProgram ? cause : cause + hint)
  }
}
