import Glibc
import HTTP
import Linux
import Synchronization
import Testing

/// Everything one test makes on the host, each name with a random part, and removed when the test ends, the last first.
final class Scratch: Sendable {
  /// Also the name of the control group of the test's tasks.
  let name: String
  let folder: String
  let http = HTTPClient()
  private let cleanUps = Mutex<[@Sendable () async throws -> Void]>([])

  init() throws {
    folder = try TemporaryFolder.makePath("it", in: "/var/tmp", permissions: 0o755)
    name = String(folder.trimmingPrefix("/var/tmp/"))
  }

  /// Runs a test's body and cleans up after it, also when it throws. What the agents logged is kept when it does.
  ///
  /// Waits for its turn first, so suites that use it have a time limit for all of them together.
  static func with(_ body: (Scratch) async throws -> Void) async throws {
    await Turns.shared.take()
    defer { Turns.shared.giveBack() }
    // The test's own agents expect to be alone in their network namespace.
    await SharedAgent.ofSuite?.stop()

    let scratch = try Scratch()
    try await scratch.cleaningUpOnError { try await body(scratch) }
    await scratch.cleanUp()
  }

  /// If `body` throws, keeps what the agents have logged and cleans up.
  func cleaningUpOnError<Value>(_ body: () async throws -> Value) async throws -> Value {
    do {
      return try await body()
    } catch {
      keepLogs()
      await cleanUp()
      throw error
    }
  }

  /// Runs `body`, then undoes what it has registered and removes the files that it has added to the folder.
  func undoingAfterwards(_ body: () async throws -> Void) async throws {
    let earlierCleanUps: Int = cleanUps.withLock { $0.count }
    let earlierFiles: [String] = try fileNames(in: folder)
    try await body()

    while let work = cleanUps.withLock({ $0.count > earlierCleanUps ? $0.popLast() : nil }) { try await work() }
    for file in try fileNames(in: folder) where !earlierFiles.contains(file) {
      try Files.removeTree("\(folder)/\(file)")
    }
  }

  /// Registers what undoes something that the test made.
  func atEnd(_ work: @escaping @Sendable () async throws -> Void) { cleanUps.withLock { $0.append(work) } }

  /// Undoes all that was registered, and removes the control groups and the folder.
  func cleanUp() async {
    while let work = cleanUps.withLock({ $0.popLast() }) {
      do { try await work() } catch { Issue.record("clean up: \(error)") }
    }
    do {
      try await AgentCgroups(name: name).remove()
      // The disks of the allocations and volumes that an agent has left.
      for mount in try Proc.mounts().reversed()
      where mount.target.hasPrefix(folder + "/") && mount.source.hasPrefix("/dev/loop") {
        try MountTree.detach(mount.target)
      }
      try Files.removeTree(folder)
    } catch {
      Issue.record("clean up: \(error)")
    }
  }

  private func keepLogs() {
    // What still runs, and where in the kernel it waits: for a start or an end that hangs.
    for process in HostProcess.inside(cgroup: name) {
      print(
        "\(process): in \(HostProcess.text("/proc/\(process.pid)/wchan"))\n\(HostProcess.text("/proc/\(process.pid)/stack"))"
      )
    }
    let names = (try? fileNames(in: folder)) ?? []
    let supervisors = names.map { "\($0)/client/supervisor.log" }.filter { Files.exists("\(folder)/\($0)") }
    for file in (names.filter { $0.hasSuffix(".log") } + supervisors).sorted() {
      guard let bytes = try? Files.read("\(folder)/\(file)", limit: 256 << 20), !bytes.isEmpty else { continue }
      let kept = "/var/tmp/\(name)-\(file.replacing("/", with: "-"))"
      try? Files.replace(kept, with: bytes, permissions: 0o644)
      let tail = Agent.withoutRequests(bytes).split(separator: "\n").suffix(40).joined(separator: "\n")
      print("the whole of \(file) is kept in \(kept); it ends:\n\(tail)\n")
    }
  }

  /// Writes a file into the test's folder.
  /// - Returns: its path.
  @discardableResult
  func write(_ file: String, _ text: String) throws -> String {
    try Files.replace("\(folder)/\(file)", with: Array(text.utf8), permissions: 0o644)
    return "\(folder)/\(file)"
  }

  /// Builds a library for `LD_PRELOAD` from a text in C.
  func library(_ name: String, _ text: String) async throws -> String {
    let path = "\(folder)/\(name).so"
    let made = try await run("/usr/bin/cc", ["-shared", "-fPIC", "-O1", "-o", path, try write("\(name).c", text)])
    try #require(made.code == 0, "\(made)")
    return path
  }

  /// Runs a program to its end.
  /// - Parameter folder: where it runs; the test's own folder when nil.
  func run(
    _ path: String, _ arguments: [String], environment: [String: String] = [:], in folder: String? = nil
  ) async throws -> Outcome {
    let number = try Randomness.bytes(4).map { String($0) }.joined(separator: ".")
    let (outputPath, errorPath) = ("\(self.folder)/out.\(number)", "\(self.folder)/err.\(number)")
    let output = try FileDescriptor.open(outputPath, [.writeOnly, .create], permissions: 0o600)
    let errors = try FileDescriptor.open(errorPath, [.writeOnly, .create], permissions: 0o600)
    // posix_spawn has no portable way to choose the folder; a shell has.
    var request = SpawnRequest(
      path: "/bin/sh",
      arguments: ["sh", "-c", "cd \"$1\" && shift && exec \"$@\"", "sh", folder ?? self.folder, path] + arguments,
      environment: Self.environment(environment))
    request.streams = [nil, output.number, errors.number]
    let child = try ProcessHandle.open(pid: try request.start())
    let status: WaitStatus
    do {
      status = try await eventually("\(path) \(arguments.joined(separator: " ")) ends", within: 120) {
        try child.reap()
      }
    } catch {
      try child.signal(SIGKILL)
      _ = try await eventually("the killed program is reaped") { try child.reap() }
      throw Failure("\(error)\nit had printed: \(try Files.readText(outputPath)) \(try Files.readText(errorPath))")
    }
    defer { for path in [outputPath, errorPath] { unlink(path) } }
    return Outcome(status: status, output: try Files.readText(outputPath), errors: try Files.readText(errorPath))
  }

  /// Starts a program whose process group is killed when the test ends; what it prints is in a log file of its own.
  @discardableResult
  func launch(_ path: String, _ arguments: [String]) throws -> (pid: Int32, log: String) {
    let number = try Randomness.bytes(4).map { String($0) }.joined(separator: ".")
    let logPath = "\(folder)/\(number).log"
    let log = try FileDescriptor.open(logPath, [.writeOnly, .create, .append], permissions: 0o644)
    var request = SpawnRequest(path: path, arguments: [path] + arguments, environment: Self.environment())
    request.streams = [nil, log.number, log.number]
    request.newSession = true
    let pid = try request.start()
    atEnd {
      kill(-pid, SIGKILL)
      try await until("the killed program is reaped") {
        var status: Int32 = 0
        return waitpid(pid, &status, WNOHANG) == pid
      }
    }
    return (pid, logPath)
  }

  /// The environment of the programs that tests start: of the user's own settings, only the library path reaches them.
  static func environment(_ more: [String: String] = [:]) -> [String] {
    var all = [
      "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "TZ": "UTC",
      "LANG": "C.UTF-8",
      // On a cloud machine, no agent of a test asks the real metadata service.
      "SERAI_DMI_DIR": "/nonexistent",
    ]
    // For `make test-long NAME=old-libraries`.
    all["LD_LIBRARY_PATH"] = getenv("LD_LIBRARY_PATH").map { String(cString: $0) }
    all.merge(more) { _, new in new }
    return all.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
  }
}
