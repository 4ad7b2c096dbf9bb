internal import Glibc
internal import Linux

/// The program of Tests/Isolation/Probes, built with the system's C compiler, static so that it runs in any root.
public enum Probe {
  private static let folder = Files.parent(of: Files.parent(of: #filePath)) + "/Probes"
  private static let attempts = Result {
    let sources = try FileDescriptor.open("\(folder)/attempts", [.readOnly, .directory]).entries().map(\.name)
      .filter { $0.hasSuffix(".c") }.sorted()
    return try build(sources.map { "\(folder)/attempts/\($0)" })
  }

  /// The bytes of the program that makes the attempts.
  public static func program() throws -> [UInt8] { try attempts.get() }

  /// The bytes of a program that is one file of its own.
  public static func tool(_ name: String) throws -> [UInt8] { try build(["\(folder)/hog/\(name).c"]) }

  private static func build(_ sources: [String]) throws -> [UInt8] {
    let random = try Randomness.bytes(4).map { String($0, radix: 16) }.joined()
    let output = "/tmp/serai-probe-\(random)"
    defer { unlink(output) }
    try run("/usr/bin/cc", ["-std=gnu17", "-O1", "-static", "-o", output] + sources)
    return try Files.read(output)
  }

  /// Runs a program of this machine to its end, which must be a success.
  public static func run(_ path: String, _ arguments: [String]) throws {
    let pid = try SpawnRequest(
      path: path, arguments: [path] + arguments, environment: ["PATH=/usr/local/bin:/usr/bin:/bin"]
    ).start()
    var status: Int32 = 0
    while waitpid(pid, &status, 0) < 0 && errno == EINTR {}
    guard status == 0 else {
      throw SystemError(
        "run", "\(path) \(arguments.joined(separator: " "))", .invalidArgument,
        advice: "it ended with \(status); are gcc and libc6-dev installed?")
    }
  }

  /// What came of each attempt, by its name, in what the probe printed.
  public static func outcomes(in text: String) -> [String: String] {
    var outcomes: [String: String] = [:]
    for line in text.split(separator: "\n") {
      let fields = line.split(separator: "\t").map(String.init)
      if fields.count == 2 { outcomes[fields[0]] = fields[1] }
    }
    return outcomes
  }
}
