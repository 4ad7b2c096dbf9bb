import Glibc
import Linux
import Testing

@testable import Artifact

extension Scratch {
  /// Starts a shell script in the folder, in a process group of its own. Its output goes to the file `log`.
  private func start(_ script: String) throws -> Int32 {
    let log = try FileDescriptor.open(folder + "/log", [.writeOnly, .create, .append])
    var request = SpawnRequest(
      path: "/bin/sh", arguments: ["sh", "-ec", "cd \(folder)\n\(script)"],
      environment: ["PATH=" + Self.searchPath, "HOME=" + folder, "LANG=C.UTF-8"])
    request.streams = [nil, log.number, log.number]
    request.newSession = true
    let pid = try request.start()
    try log.close()
    return pid
  }

  private static var searchPath: String { getenv("PATH").map { String(cString: $0) } ?? "/usr/bin:/bin" }

  static func has(_ programs: String...) -> Bool {
    programs.allSatisfy { name in searchPath.split(separator: ":").contains { Files.exists("\($0)/\(name)") } }
  }

  var log: String { (try? Files.readText(folder + "/log")) ?? "" }

  /// Runs a shell script in the folder.
  func shell(_ script: String) async throws {
    let process = try ProcessHandle.open(pid: try start(script))
    while true {
      if let status = try process.reap() { return try #require(status.exitCode == 0, "\(log)") }
      try await Task.sleep(for: .milliseconds(10))
    }
  }

  /// Runs a server that prints `http://127.0.0.1:PORT` for as long as the body runs, which gets that address.
  func serving(_ script: String, _ body: (String) async throws -> Void) async throws {
    let pid = try start(script)
    defer {
      kill(-pid, SIGKILL)
      waitpid(pid, nil, 0)
    }
    while true {
      if let (port, _) = log.cut(at: "http://127.0.0.1:")?.after.cut(at: "\n") {
        return try await body("http://127.0.0.1:" + port.prefix { $0.isNumber })
      }
      try #require(waitpid(pid, nil, WNOHANG) == 0, "\(log)")
      try await Task.sleep(for: .milliseconds(20))
    }
  }

  /// Fetches any source; files of the folder may be read.
  func fetch(
    source: String, to destination: String = "local", mode: ArtifactRequest.Mode = .any,
    options: [String: String] = [:], limits: ArtifactLimits = ArtifactLimits()
  ) async throws {
    var limits = limits
    limits.hostPaths = [folder]
    try await ArtifactFetch.run(
      ArtifactRequest(
        source: source, options: options, mode: mode, directory: folder + "/task", destination: destination),
      limits: limits)
  }
}

/// Expects a fetch to fail with a message that contains `text`.
func expectFailure(
  _ text: String, sourceLocation: SourceLocation = #_sourceLocation, _ fetch: () async throws -> Void
) async {
  let error = await #expect(throws: ArtifactError.self, sourceLocation: sourceLocation) { try await fetch() }
  #expect(error?.message.cut(at: text) != nil, "\(error?.message ?? "")", sourceLocation: sourceLocation)
}
