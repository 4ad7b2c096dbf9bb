internal import Async
internal import Codec
internal import Glibc
internal import HTTP
internal import Linux
internal import Model
internal import Synchronization

/// `GET /v1/agent/monitor/export`: what an agent has logged, from its `log_file` or from journald.
struct LogExport: Sendable {
  private static let chunkBytes: Int = 64 << 10
  /// Each export from journald is a process.
  private static let maximumReaders: Int = 16
  private static let readers: Atomic<Int> = Atomic(0)

  /// Nil for the log file.
  private let unit: String?
  private let period: Nanoseconds
  private let follows: Bool
  private let isPlain: Bool

  init(_ request: APIRequest) throws(APIError) {
    let (isOnDisk, name): (Bool, String) = (try request.flag("on_disk"), request.query["service_name"] ?? "")
    (follows, isPlain) = (try request.flag("follow"), try request.flag("plain"))
    guard isOnDisk == name.isEmpty else { throw .badRequest("give either on_disk=true or a service_name") }
    guard !isOnDisk || !follows else { throw .badRequest("the log file cannot be followed: use /v1/agent/monitor") }
    let since: String = request.query["logs_since"].flatMap { $0.isEmpty ? nil : $0 } ?? "72h"
    guard let period = Nanoseconds(parsing: since), period >= .zero else {
      throw .badRequest("logs_since is \"\(since)\": it must be a duration such as 72h")
    }
    self.period = period
    unit = isOnDisk ? nil : name
    guard isOnDisk || Self.isAgentUnit(name) else {
      throw .badRequest(
        "service_name must name the agent's systemd service: it contains serai or nomad, and only letters, digits and :_.@-"
      )
    }
  }

  /// The right to read an agent's log is no right to that of other services, so no pattern passes either.
  private static func isAgentUnit(_ name: String) -> Bool {
    name.utf8.count <= 255 && (name.contains("serai") || name.contains("nomad"))
      && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || ":_.@-".contains($0)) }
  }

  func response(logFile: String?) async throws(APIError) -> HTTPResponse {
    let headers: HTTPHeaders = ["Content-Type": isPlain ? "text/plain; charset=utf-8" : "application/json"]
    if let unit {
      let program: String? = await BlockingPool.shared.run { Self.journalctl() }
      guard let program else { throw .badRequest("this host has no journalctl: set log_file, and use on_disk=true") }
      let slot: Slot = try Slot()
      return HTTPResponse(
        headers: headers,
        body: .stream { writer in
          defer { withExtendedLifetime(slot) {} }
          try await copyJournal(of: unit, with: program, to: writer)
        })
    }
    guard let logFile else { throw .badRequest("this agent has no log_file: set one, or name its systemd service") }
    let (file, size): (OpenFile, UInt64) = try await Self.open(logFile)
    return HTTPResponse(headers: headers, body: .stream { try await copy(file, size: size, to: $0) })
  }

  private func framed(_ bytes: [UInt8]) -> [UInt8] {
    if isPlain { return bytes }
    var frame: StreamFrame = StreamFrame()
    frame.data = Blob(bytes)
    return JSON.encode(frame)
  }

  // MARK: the log file

  private static func open(_ path: String) async throws(APIError) -> (OpenFile, UInt64) {
    do {
      return try await BlockingPool.shared.run {
        let file: OpenFile = OpenFile(try FileDescriptor.open(path))
        return (file, try file.descriptor.status().size)
      }
    } catch {
      throw APIError(.internalServerError, "failed to read the log file: \(error)")
    }
  }

  /// Ends at `size`, because the agent goes on writing.
  private func copy(_ file: OpenFile, size: UInt64, to writer: HTTPBodyWriter) async throws {
    var left: UInt64 = size
    while left > 0 {
      let count: Int = min(Self.chunkBytes, Int(clamping: left))
      let bytes: [UInt8] = try await BlockingPool.shared.run { try file.descriptor.read(upTo: count) }
      if bytes.isEmpty { return }
      left -= UInt64(bytes.count)
      try await writer.write(framed(bytes))
    }
  }

  // MARK: journald

  /// One of `maximumReaders`, for as long as it exists.
  private final class Slot: Sendable {
    init() throws(APIError) {
      // `deinit` also runs after this throws.
      guard LogExport.readers.add(1, ordering: .relaxed).newValue <= LogExport.maximumReaders else {
        throw APIError(.tooManyRequests, "\(LogExport.maximumReaders) exports from journald run already: end one")
      }
    }

    deinit { LogExport.readers.subtract(1, ordering: .relaxed) }
  }

  private static func journalctl() -> String? {
    let path: String = getenv("PATH").map { String(cString: $0) } ?? "/usr/bin:/bin"
    return path.split(separator: ":").map { $0 + "/journalctl" }.first { $0.hasPrefix("/") && access($0, X_OK) == 0 }
  }

  private func copyJournal(of unit: String, with program: String, to writer: HTTPBodyWriter) async throws {
    let since: Int64 = max(0, Clock.realtimeNanoseconds - period.count) / 1_000_000_000
    let arguments: [String] =
      ["journalctl", "--no-pager", "--unit=\(unit)", "--since=@\(since)"] + (follows ? ["--follow", "--no-tail"] : [])
    let (pid, output): (Int32, OpenFile) = try await BlockingPool.shared.run { try Self.start(program, arguments) }
    var isReaped: Bool = false
    defer {
      if !isReaped {
        kill(pid, SIGKILL)
        BlockingPool.shared.submit { _ = WaitStatus(reaping: pid) }
      }
    }
    var backoff: Backoff = Backoff(first: .milliseconds(1), limit: .milliseconds(250), jitter: false)
    while true {
      if try Linux.poll(output.descriptor, .readable, timeoutMilliseconds: 0).isEmpty {
        // A pipe has no asynchronous wait, and a follower must not hold a thread.
        guard await backoff.wait() else { return }
        // Every ten seconds or so, to notice a reader that has gone.
        if backoff.attempts % 40 == 0 { try await writer.write(isPlain ? "" : "{}") }
        continue
      }
      let bytes: [UInt8] = try output.descriptor.read(upTo: Self.chunkBytes)
      if bytes.isEmpty { break }
      backoff.reset()
      try await writer.write(framed(bytes))
    }
    isReaped = true
    // The status is sent already. An answer that breaks off is the one way left to tell the reader.
    guard await BlockingPool.shared.run({ WaitStatus(reaping: pid) }).exitCode == 0 else {
      throw APIError(.internalServerError, "journalctl failed for \(unit): its output says why")
    }
  }

  /// Its errors are part of its output, where the reader sees them.
  private static func start(_ program: String, _ arguments: [String]) throws -> (pid: Int32, output: OpenFile) {
    let (reading, writing): (Int32, Int32) = try Pipe().release()
    defer { close(writing) }
    let output: OpenFile = OpenFile(FileDescriptor(adopting: reading))
    var request: SpawnRequest = SpawnRequest(path: program, arguments: arguments, environment: [])
    request.streams = [nil, writing, writing]
    return (try request.start(), output)
  }
}
