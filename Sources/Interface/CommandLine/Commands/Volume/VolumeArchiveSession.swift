internal import Async
internal import Codec
internal import Glibc
internal import HTTP
internal import Linux
internal import Model

/// One `volume export` or `import`. It reports on standard error, since the archive may be the output.
struct VolumeArchiveSession: Sendable {
  private static let pieceBytes: Int = 4 << 20
  private static let progressInterval: Duration = .seconds(2)

  private let verb: String
  private let name: String
  private let path: String
  private var query: [String: String] = [:]
  private var namespace: String?
  private let client: APIClient
  private let terminal: Terminal
  private let moved: Mutexed<Int> = .init(0)
  private let lastProgress: Mutexed<ContinuousClock.Instant> = .init(.now)
  /// The first outcome counts. The other threads may be in a call that only the end of the process ends.
  private let outcome: Mutexed<Result<VolumeArchiveStatus, any Error>?> = .init(nil)
  private let ended: Linux.Semaphore = .init()

  /// - Parameter verb: `export` or `import`.
  init(_ verb: String, _ invocation: Invocation) throws {
    self.verb = verb
    client = invocation.client
    terminal = invocation.terminal

    var node: Identifier? = try invocation.volumeNode()
    if invocation.has("static") {
      guard node != nil else { throw UsageError("-static needs -node") }
      name = invocation.arguments[0]
      path = "/v1/client/static-volume/\(name.pathEncoded)/\(verb)"
    } else {
      // An export may freeze tasks, and a backup of another volume is a loss.
      let volume: DynamicHostVolume = try invocation.hostVolume(invocation.arguments[0], .changing, on: node)
      if verb == "export", volume.state == DynamicHostVolume.unavailable {
        let status = "serai volume status \(invocation.commandTarget(volume.id.description, in: volume.namespace))"
        throw CommandFailure("volume \"\(volume.name)\" is unavailable: `\(status)` says why, and what to do")
      }
      name = volume.name
      path = "/v1/client/volume/\(volume.id)/\(verb)"
      namespace = volume.namespace
      node = volume.nodeID
    }

    query["node_id"] = node?.description
    if verb == "export", invocation.has("live") { query["live"] = "true" }
    if verb == "import" { query["upload"] = String(UInt64.random(in: 0...UInt64.max)) }
  }

  func download(to output: OpenFile) throws -> VolumeArchiveStatus {
    let total: Mutexed<Int> = .init(0)

    return try run(body: nil) { status in
      total.value = Int(clamping: status.totalBytes)
    } onData: { bytes in
      try output.descriptor.writeAll(bytes)
      count(bytes.count, of: total.value)
    }
  }

  func upload(from input: OpenFile) throws {
    _ = try run(body: []) { _ in
      BlockingPool.shared.submit {
        do {
          try feed(from: input)
        } catch {
          // After a conflict the import has ended, and its own answer says why.
          if (error as? APIError)?.status != .conflict { end(with: .failure(error)) }
        }
      }
    } onData: { _ in
      throw CommandFailure("the node has answered with data")
    }
  }

  func finish(_ done: String, _ remark: String) {
    say("\(done) volume \"\(name)\": \(bytesText(moved.value))\(remark)")
  }

  /// Makes the request, and waits for its last status.
  private func run(
    body: [UInt8]?, onAccepted: @escaping @Sendable (VolumeArchiveStatus) -> Void,
    onData: @escaping @Sendable ([UInt8]) throws -> Void
  ) throws -> VolumeArchiveStatus {
    BlockingPool.shared.submit {
      var isAccepted: Bool = false
      readFrames(body: body) { frame in
        if frame.first == 0 { return try onData(Array(frame.dropFirst())) }

        let status: VolumeArchiveStatus = try JSON.decode(VolumeArchiveStatus.self, from: frame)
        guard status.error.isEmpty else { throw CommandFailure(status.error) }
        if !status.warning.isEmpty { say("Warning: \(status.warning)") }
        if !isAccepted { onAccepted(status) }
        isAccepted = true
        if status.isDone { end(with: .success(status)) }
      }
    }

    while true {
      ended.wait()
      guard let result = outcome.value else { continue }
      return try CommandFailure.wrapping("Failed to \(verb) volume \"\(name)\"") { try result.get() }
    }
  }

  private func readFrames(body: [UInt8]?, _ take: ([UInt8]) throws -> Void) {
    var frames: ClientRPC.FrameReader = .init()
    do {
      try client.stream(path, query, namespace: namespace, body: body) { chunk in
        guard outcome.value == nil else { return }
        frames.append(chunk)
        do {
          while let frame = try frames.next() { try take(frame) }
        } catch {
          end(with: .failure(error))
        }
      }
      throw CommandFailure("the node's answer was cut off")
    } catch {
      end(with: .failure(error))
    }
  }

  private func end(with result: Result<VolumeArchiveStatus, any Error>) {
    if outcome.value == nil { outcome.value = result }
    ended.signal()
  }

  /// The last piece is empty.
  private func feed(from input: OpenFile) throws {
    let total: Int = .init(clamping: try input.descriptor.status().size)
    var query: [String: String] = query

    while true {
      let piece: [UInt8] = try Self.nextPiece(of: input)
      query["offset"] = String(moved.value)
      try client.stream(path + "/piece", query, namespace: namespace, body: piece) { _ in }

      if piece.isEmpty { return }
      count(piece.count, of: total)
    }
  }

  /// A pipe gives little at a time, and a slow one must not look stalled.
  private static func nextPiece(of input: OpenFile) throws -> [UInt8] {
    let deadline: ContinuousClock.Instant = .now + progressInterval
    var piece: [UInt8] = []

    repeat {
      let more: [UInt8] = try input.descriptor.read(upTo: pieceBytes - piece.count)
      if more.isEmpty { break }
      piece += more
    } while piece.count < pieceBytes && ContinuousClock.now < deadline
    return piece
  }

  /// - Parameter total: 0 if unknown.
  private func count(_ bytes: Int, of total: Int) {
    moved.value += bytes
    guard ContinuousClock.now - lastProgress.value >= Self.progressInterval else { return }

    lastProgress.value = .now
    let whole: String = total > moved.value ? " of about \(bytesText(total))" : ""
    say("\(bytesText(moved.value))\(whole)")
  }

  private func say(_ line: Printed) { terminal.write(line.text + "\n", to: STDERR_FILENO) }
}
