import Glibc
import Testing

/// Each mechanism exists once, in `Async`, `Net` or `Linux`.
///
/// The patterns find the usual spellings of a copy, line by line; they are a reminder and prove no absence.
@Suite struct MechanismTests {
  private static let homes = ["Async", "Net", "Linux"]

  /// Files that a ban does not hold for, and why.
  private static let exceptions: [(file: String, ban: String, reason: String)] = [
    (
      "Artifact/Source/SourceAddress.swift", "URL splitting",
      "a source is no URL: it has getter::, //subdirectory, scp's notation and plain paths, and refuses more than URLParts"
    ),
    ("Supervisor/Server/SupervisorServer.swift", "mount table", "it polls the file for changes and never reads it"),
    ("Drivers/Root/MountTable.swift", "mount table", "it polls the file for changes, and Proc reads it"),
    ("Supervisor/Server/Spares.swift", "mount table", "it compares the file's bytes with earlier ones, unparsed"),
    ("Supervisor/Server/ClientDisks.swift", "mount table", "it reads that of another process, and Proc parses it"),
    ("Isolation/Root/RunningRoot.swift", "mount table", "it reads that of another process, and Proc parses it"),
    ("Server/Core/NodeVisits.swift", "bare yield", "it works on the core's own thread, which is not of the pool"),
  ]

  @Test(arguments: Ban.all) func noSourceHasIt(_ ban: Ban) throws {
    var unused = Set(Self.exceptions.filter { $0.ban == ban.name }.map(\.file))
    let files = moduleFolders().filter { !Self.homes.contains($0.key) }.values.flatMap(swiftFiles).sorted()
    #expect(files.count > 500)
    let offendingLines = try ban.matcher()
    for file in files {
      let lines = offendingLines(try contents(of: file))
      if lines.isEmpty { continue }
      if let excepted = unused.first(where: { file.hasSuffix("/" + $0) }) {
        unused.remove(excepted)
      } else {
        for line in lines { Issue.record("\(file):\(line): \(ban.name): \(ban.advice)") }
      }
    }
    #expect(unused.isEmpty, "\(ban.name): the exceptions for \(unused) are no longer needed: remove them")
  }

  @Test(arguments: Ban.all) func itFiresOnACopyAndNotOnItsLookalikes(_ ban: Ban) throws {
    #expect(!ban.copies.isEmpty)
    for source in ban.copies { #expect(try ban.matcher()(source).count == 1, "\(source)") }
    for source in ban.lookalikes { #expect(try ban.matcher()(source) == [], "\(source)") }
  }

  @Test func theLineIsNamedAndCommentsAreNoCode() throws {
    let ban = try #require(Ban.all.first { $0.name == "IP text" })
    #expect(try ban.matcher()("/// As inet_pton(3).\n\n  inet_pton(AF_INET, text, &bytes)\n") == [3])
  }

  @Test func everyExceptionNamesABan() {
    for exception in Self.exceptions { #expect(Ban.all.contains { $0.name == exception.ban }, "\(exception.ban)") }
  }
}

/// Something that sources must not have. Patterns are POSIX extended regular expressions that ignore case.
struct Ban: Sendable, CustomTestStringConvertible {
  var name: String
  /// What to use instead.
  var advice: String
  var pattern: String
  /// A line offends only if this is in it or in one of the eight lines before it.
  var after: String?
  /// A file that has this does not offend.
  var unless: String?
  /// Sources that offend once each, and sources that don't.
  var copies: [String]
  var lookalikes: [String]

  var testDescription: String { name }

  private static let dialAdvice = "use dial, startDial or listen of Net's SocketAddress"

  static let all: [Ban] = [
    Ban(
      name: "thread bridge",
      advice: "use BlockingPool.run of Async, or DetachedThread.run if the call needs a thread to itself",
      pattern: #"DetachedThread\.start|JoinableThread\(|pthread_create\("#,
      after: "with(Checked|Unsafe)(Throwing)?Continuation",
      copies: [
        "await withCheckedContinuation { done in\n  do {\n    try DetachedThread.start { done.resume() }",
        "try await withUnsafeThrowingContinuation { done in _ = try? JoinableThread(named: name) { done.resume() } }",
      ], lookalikes: ["try DetachedThread.start { serve() }", "await withCheckedContinuation { waiter = $0 }"]),
    Ban(
      name: "doubled delay", advice: "use Backoff of Async",
      pattern: #"(delay|pause|backoff|wait|retry)\w*\)? \*=? 2\b|\b2 \* (delay|pause|backoff)"#
        + #"|(<< |pow\(2(\.0)?, )(\w+\()*(attempt|failures|retries|tries|waits)"#,
      copies: [
        "delay = min(delay * 2, .seconds(2))", "pauseNanoseconds *= 2", "next = 2 * pause", "let ms = 200 << attempt",
        "first * (1 << min(max(failures - 1, 0), 20))", "pow(2, Double(attempts))",
      ], lookalikes: ["capacity = count * 2", "let limit = 64 << 20", "let long = pause * 20"]),
    Ban(
      name: "sleep that drops cancellation", advice: "use sleep(for:) of Async, which says whether it was cancelled",
      pattern: #"try\? await Task(<[^>]*>)?\.sleep"#,
      copies: ["try? await Task.sleep(for: pause)", "while (try? await Task.sleep(until: next)) != nil {"],
      lookalikes: ["await sleep(for: pause)", "try await Task.sleep(for: pause)"]),
    Ban(
      name: "bare yield", advice: "use letOthersRun() of Async, after which timers fire with one processor too",
      pattern: #"\bTask\.yield\("#, copies: ["await Task.yield()"],
      lookalikes: ["await letOthersRun()", "continuation.yield(line)"]),
    Ban(
      name: "connect or listen of a C module", advice: dialAdvice,
      pattern: #"\b(serai_net_|serai_unix_|Glibc\.)(connect|listen)\("#,
      copies: ["serai_net_connect(number, &address)", "Glibc.listen(number, 64)"],
      lookalikes: ["serai_net_connect_result(number)", "try UnixSocket.connect(to: path)"]),
    Ban(
      name: "raw connect", advice: dialAdvice, pattern: #"(^|[^.[:alnum:]_])connect\([^,:]+, [^,:]+, [^,:]+\)"#,
      unless: #"func connect\(_ "#,
      copies: ["connect(number, $0, socklen_t(size))", "if connect($0, $1, $2) == 0 {"],
      lookalikes: ["try await connect(to: server)", "func connect(_ a: A, _ b: B, _ c: C) {}\nconnect(a, b, c)"]),
    Ban(
      name: "raw listen", advice: dialAdvice, pattern: #"(^|[^.[:alnum:]_])listen\([^,:]+, [^,:]+\)"#,
      unless: #"func listen\(_ "#, copies: ["guard listen(number, 64) == 0 else {"],
      lookalikes: ["try address.listen(backlog: 64)", "func listen(_ a: A, _ b: B) {}\nlisten(a, b)"]),
    Ban(
      name: "IP text", advice: "use IPAddress or IPNetwork of Net", pattern: #"\binet_(pton|ntop|aton|ntoa|addr)\b"#,
      copies: ["inet_pton(AF_INET, text, &bytes)", "inet_ntop(AF_INET6, &bytes, &text, 64)"],
      lookalikes: ["IPAddress(text)"]),
    Ban(
      name: "URL splitting", advice: "use URLParts of Net", pattern: #"[(:] ?"://""#,
      copies: [#"text.contains("://")"#, #"text.split(separator: "://")"#, #"url.firstRange(of: "://".utf8)"#],
      lookalikes: [#"url.hasPrefix("https://")"#, #"scheme + "://" + host"#]),
    Ban(
      name: "mount table", advice: "use Proc.mounts() of Linux", pattern: #"[/"]mountinfo""#,
      copies: [#"Files.readText("/proc/self/mountinfo")"#, #"process.open(beneath: "mountinfo")"#],
      lookalikes: ["let mounts: [Proc.MountInfo] = try Proc.mounts()"]),
    Ban(
      name: "unbounded number",
      advice:
        "name the range: Int(text, in: 0...255) of HTTP, or integer(_:in:) or integer(_:clampedTo:) of APIRequest",
      pattern: #"(headers|query)\[[^]]*\][?!]?\.(flatMap|map)[({ ]+(U?Int[0-9]*|Double)(\(\$0\)|\.init)"#
        + #"|\b(U?Int[0-9]*|Double)\([a-z.]*(headers|query)\[[^]]*\]( \?\? "[^"]*")?\)"#
        + #"|= [a-z.]*(headers|query)\[.*\b(U?Int[0-9]*|Double)\([a-z]+\)"#,
      copies: [
        "request.headers[Self.hopsHeader].flatMap { Int($0) }", #"query["file"].flatMap(UInt64.init)"#,
        #"UInt64(request.query["index"] ?? "0")"#, #"guard let text = query["n"], let number = Int(text) else {"#,
      ], lookalikes: [#"Int(headers["Age"], in: 0...255)"#, #"query["id"].flatMap { Identifier($0) }"#]),
    Ban(
      name: "unbounded JSON number", advice: "name the range: integer(in:) or integer(clampedTo:) of JSONValue",
      pattern: #"\.intValue\b"#, copies: [#"json["size"]?.intValue"#],
      lookalikes: [#"json["size"]?.integer(in: 0...9)"#, "reader.uintValue"]),
    Ban(
      name: "unbounded RPC message", advice: "use Binary.decode(_:fromPeer:), which bounds the numbers",
      pattern: #"Binary\.decode\([^,]+, from: (try await|request\.body|answer\b)"#,
      copies: ["Binary.decode(Ask.self, from: request.body)", "Binary.decode(A.self, from: try await link.call())"],
      lookalikes: ["Binary.decode(Ask.self, fromPeer: request.body)", "Binary.decode(Job.self, from: record.bytes)"]),
  ]

  /// A function from a source to the numbers of its offending lines, from 1.
  func matcher() throws -> (String) -> [Int] {
    let (pattern, after, unless) = try (LinePattern(pattern), after.map(LinePattern.init), unless.map(LinePattern.init))
    return { source in
      guard pattern.isFound(in: source), unless?.isFound(in: source) != true else { return [] }
      let lines = source.split(separator: "\n", omittingEmptySubsequences: false).map {
        trimmed($0).hasPrefix("//") ? "" : String($0)
      }
      return lines.indices.filter { index in
        pattern.isFound(in: lines[index])
          && (after.map { lines[max(0, index - 8)...index].contains(where: $0.isFound) } ?? true)
      }.map { $0 + 1 }
    }
  }
}

/// The C library's matcher: Swift's `Regex` is slow over all sources.
private final class LinePattern {
  private struct Invalid: Error { let pattern: String }

  private var compiled = regex_t()

  init(_ pattern: String) throws {
    guard regcomp(&compiled, pattern, REG_EXTENDED | REG_ICASE | REG_NEWLINE | REG_NOSUB) == 0 else {
      throw Invalid(pattern: pattern)
    }
  }

  deinit { regfree(&compiled) }

  func isFound(in text: String) -> Bool { regexec(&compiled, text, 0, nil, 0) == 0 }
}
