internal import Async
internal import GRPC
internal import Glibc
internal import Linux

/// A plugin's process, named so that a later agent cannot mistake another one for it.
struct PluginProcess: ProtoMessage {
  var pid: Int32 = 0
  var startTime: UInt64 = 0
  var bootID: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &pid)
    v.field(2, &startTime)
    v.field(3, &bootID)
  }

  private static var currentBootID: String { (try? Proc.bootID() + "\n") ?? "" }

  /// Starts a program in a session of its own. It writes to files, because a pipe would break when the agent ends. Blocks.
  static func start(_ request: SpawnRequest, output: String, errors: String) throws(SystemError) -> PluginProcess {
    // A new file, since the children of an earlier process may still write to the old one.
    try Files.remove(output)
    let input = try FileDescriptor.open("/dev/null")
    let stdout = try FileDescriptor.open(output, [.writeOnly, .create, .append])
    let stderr = try FileDescriptor.open(errors, [.writeOnly, .create, .append])
    var request: SpawnRequest = request
    request.streams = [input.number, stdout.number, stderr.number]
    request.newSession = true
    let pid: Int32 = try request.start()
    return PluginProcess(pid: pid, startTime: try Proc.startTime(pid: pid), bootID: currentBootID)
  }

  private var exists: Bool { pid > 1 && (try? Proc.startTime(pid: pid)) == startTime && bootID == Self.currentBootID }

  /// How it has ended; nil while it runs.
  var end: String? {
    guard exists else { return "it has ended" }
    guard let status = Proc.zombieStatus(pid: pid, startTime: startTime) else { return nil }
    return status.signal.map { "it was ended by signal \($0)" } ?? "it exited with status \(status.exitCode ?? 0)"
  }

  /// Kills this process alone: its children may be tasks.
  func kill() async {
    guard exists else { return }
    Glibc.kill(pid, SIGKILL)
    // Reaps it if it is this agent's child; the call fails otherwise.
    _ = await Task { await waitUntil(within: .seconds(5)) { waitpid(pid, nil, WNOHANG) != 0 } }.value
  }
}
