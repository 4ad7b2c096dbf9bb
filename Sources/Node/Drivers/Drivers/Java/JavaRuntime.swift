internal import Async
internal import Glibc
internal import Isolation
internal import Linux

/// A Java runtime of this host.
public struct JavaRuntime: Sendable, Hashable {
  /// Its directory, links resolved: `<home>/bin/java` is the program.
  public var home: String
  /// Such as `17.0.9` or `1.8.0_392`.
  public var version: String
  /// The runtime's name and build, the second line of `java -version`.
  public var runtime: String
  /// The virtual machine's name and build, the third line.
  public var vm: String
  /// The directory in /etc into which a distribution has moved the runtime's `conf`, such as /etc/java-17-openjdk. A JVM first
  /// reads it when it needs a cipher or TLS, and a package manager removes it with the runtime.
  var configuration: String?

  /// The program.
  public var program: String { home + "/bin/java" }

  static func home(ofProgram path: String) -> String { Files.parent(of: Files.parent(of: path)) }

  /// Finds `configuration` by the link to `java.security`, which Java 8 has in `lib`. Blocks.
  static func configuration(of home: String) -> String? {
    let files: [String] = ["conf", "lib"].map { "\(home)/\($0)/security/java.security" }
    guard let file = files.first(where: { Files.exists($0) })?.realPath, !file.isWithin(home),
      let names = file.path(below: "/etc")?.pathSegments, names.count > 1
    else { return nil }
    return "/etc/\(names[0])"
  }

  /// Reads what `java -version` prints; nil for something else.
  public init?(home: String, versionText: String) {
    // JAVA_TOOL_OPTIONS makes it print a line before the three.
    let lines = versionText.split(separator: "\n").map(String.init).filter { !$0.hasPrefix("Picked up ") }
    guard lines.count >= 3, let open = lines[0].firstIndex(of: "\"") else { return nil }
    let after = lines[0][lines[0].index(after: open)...]
    guard let close = after.firstIndex(of: "\""), close != after.startIndex else { return nil }
    self.home = home
    version = String(after[..<close])
    runtime = lines[1]
    vm = lines[2]
  }

  /// The runtimes that the `java` driver would offer, the default one first. Runs each, and blocks.
  public static func onThisHost(homes: [String]) -> [JavaRuntime] { JavaRuntimes.find(homes: homes) }
}

/// The Java runtimes of this host, looked for in the node's option `java_homes`, by the agent's PATH and JAVA_HOME, and in
/// /usr/lib/jvm.
///
/// Each program is run once, to ask for its version, and again when its file has changed.
actor JavaRuntimes {
  private struct Known {
    var status: FileStatus
    var runtime: JavaRuntime?
    /// When a program that has failed is run again: its package may have been half installed.
    var retryAt: ContinuousClock.Instant?
  }

  /// A program that keeps failing takes at most one part in so many of the time.
  private static let retryShare: Int = 20

  private let homes: [String]
  private var known: [String: Known] = [:]

  init(homes: [String]) { self.homes = homes }

  /// All of them, the default one first: what the node names, then PATH's, then the others, newest first.
  func all() async -> [JavaRuntime] {
    var result: [JavaRuntime] = []
    let programs: [String] = await BlockingPool.mounts.run { [homes] in Self.candidates(homes: homes) }
    for program in programs {
      guard let status = try? FileStatus.of(program) else { continue }
      let isRetryDue: Bool = known[program]?.retryAt.map { $0 <= .now } ?? false
      if known[program]?.status != status || isRetryDue {
        let began: ContinuousClock.Instant = .now
        let runtime: JavaRuntime? = await BlockingPool.shared.run { Self.run(program) }
        let retryAt: ContinuousClock.Instant = began + began.duration(to: .now) * Self.retryShare
        known[program] = Known(status: status, runtime: runtime, retryAt: runtime == nil ? retryAt : nil)
      }
      guard var runtime = known[program]?.runtime else { continue }

      // Each time, because a package gets its configuration later than its program.
      runtime.configuration = JavaRuntime.configuration(of: runtime.home)
      if !result.contains(runtime) { result.append(runtime) }
    }
    return result
  }

  /// The same without a cache. Blocks.
  fileprivate static func find(homes: [String]) -> [JavaRuntime] { candidates(homes: homes).compactMap(run) }

  /// The programs' paths, links resolved, without repetitions.
  static func candidates(
    homes: [String], variable: (String) -> String? = { getenv($0).map { String(cString: $0) } }
  ) -> [String] {
    let system: [String] = ["/usr/local/bin", "/usr/bin", "/bin"]
    var path: [String] = (variable("PATH") ?? "").split(separator: ":").map(String.init)
    if let home = variable("JAVA_HOME") { path.append(home + "/bin") }
    path = path.filter { system.contains($0) || hasLauncher(in: $0) } + system

    let folder = "/usr/lib/jvm"
    let installed = ((try? FileDescriptor.open(folder, [.readOnly, .directory]).entries()) ?? [])
      .map(\.name).filter { !$0.hasPrefix(".") }.sorted(by: >)
    let places =
      homes.map { $0 + "/bin/java" } + path.map { $0 + "/java" } + installed.map { "\(folder)/\($0)/bin/java" }
    var result: [String] = []
    for place in places {
      if let real = resolved(place), !result.contains(real) { result.append(real) }
    }
    return result
  }

  /// Whether a directory's `java` is a runtime's own program. Tasks get the directory above it, which for a wrapper script or
  /// a version manager's shim may be somebody's home.
  private static func hasLauncher(in directory: String) -> Bool {
    guard directory.isAbsolutePath, let program = resolved(directory + "/java"), program.hasSuffix("/bin/java") else {
      return false
    }

    let magic: [UInt8] = Array("\u{7f}ELF".utf8)
    return (try? FileDescriptor.open(program, [.readOnly, .nonBlocking]).read(upTo: magic.count)) == magic
  }

  /// Where a path leads; nil when nothing is there.
  private static func resolved(_ path: String) -> String? {
    guard let file = try? FileDescriptor.open(path, [.path]) else { return nil }
    return try? FileDescriptor.open("/proc/self/fd", [.path, .directory]).readSymbolicLink("\(file.number)")
  }

  /// Runs `java -version`, which prints to standard error; nil for a program that is no Java or does not answer in time.
  private static func run(_ program: String) -> JavaRuntime? {
    do throws(SystemError) {
      let (reading, writing) = try Pipe().release()
      let output = FileDescriptor(adopting: reading)
      let child: ProcessHandle
      do {
        let theirs = FileDescriptor(adopting: writing)
        // The option keeps it from leaving /tmp/hsperfdata_root on the host.
        let environment = ["LC_ALL=C", "JAVA_TOOL_OPTIONS=-XX:-UsePerfData"]
        var request = SpawnRequest(path: program, arguments: [program, "-version"], environment: environment)
        request.streams = [nil, nil, theirs.number]
        child = try ProcessHandle.open(pid: try request.start())
      }
      var text: [UInt8] = []
      while text.count < 16 << 10 {
        // A small host that is still booting can take a JVM tens of seconds, and the answer is kept.
        guard try poll(output, .readable, timeoutMilliseconds: 60_000) != [] else { break }
        let more = try output.read(upTo: 4096)
        if more.isEmpty { break }
        text += more
      }
      // It has closed its output, or will never answer: in both cases its time is over.
      if try poll(child.descriptor, .readable, timeoutMilliseconds: 2000) == [] { try child.signal(9) }
      _ = try poll(child.descriptor, .readable, timeoutMilliseconds: 2000)
      _ = try child.reap()
      return JavaRuntime(
        home: JavaRuntime.home(ofProgram: program), versionText: String(decoding: text, as: UTF8.self))
    } catch {
      return nil
    }
  }
}
