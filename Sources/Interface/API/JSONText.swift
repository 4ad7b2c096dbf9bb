internal import Async
internal import Codec
internal import HTTP
internal import Linux

/// The JSON of an answer, which takes bounded memory however long it is.
///
/// Records share their parts and their text does not: 5,000 allocations of one job of 60 KB take 8 MB in the state, and 300 MB as JSON.
/// So a text is kept whole only while it is short. A longer one is written anew while it is sent, as fast as its reader takes it.
struct JSONText: Sendable {
  /// Writes the text. It may be called more than once, and must write the same each time.
  typealias Write = @Sendable (inout JSONWriter) -> Void

  /// The longest answer that is sent in one piece.
  static let wholeBytes: Int = 256 << 10
  private static let pieceBytes: Int = 64 << 10

  /// Nil if the text is long.
  let whole: [UInt8]?
  private let isPretty: Bool
  private let ending: [UInt8]
  private let write: Write

  /// - Parameter ending: follows the JSON.
  init(isPretty: Bool = false, wholeUpTo limit: Int = wholeBytes, ending: [UInt8] = [], _ write: @escaping Write) {
    var writer = JSONWriter(pretty: isPretty, pieceBytes: limit) { _ in false }
    write(&writer)
    let bytes: [UInt8] = writer.bytes()

    whole = writer.isAbandoned ? nil : ending.isEmpty ? bytes : bytes + ending
    self.isPretty = isPretty
    self.ending = ending
    self.write = write
  }

  func response(headers: HTTPHeaders) -> HTTPResponse {
    var response = HTTPResponse(headers: headers, body: whole.map { .bytes($0) } ?? .stream { try await send(to: $0) })
    response.headers["Content-Type"] = "application/json"
    response.isDocument = true
    return response
  }

  func send(to body: HTTPBodyWriter, on threads: AnswerThreads = .shared) async throws {
    if let whole { return try await body.write(whole) }

    let (pieces, output) = AsyncThrowingStream<[UInt8], any Error>.makeStream()
    let credit = Semaphore()
    let cancellation = Cancellation()
    // With one credit in advance, a piece is written while the one before it is sent.
    credit.signal()
    defer {
      cancellation.cancel()
      credit.signal()
    }

    threads.submit {
      var writer = JSONWriter(pretty: isPretty, pieceBytes: Self.pieceBytes) { piece in
        output.yield(piece)
        return threads.waitForReader(credit) && !cancellation.isCancelled
      }
      write(&writer)
      let rest: [UInt8] = writer.bytes()
      if writer.isAbandoned {
        return output.finish(throwing: APIError(.serviceUnavailable, "the answer was read too slowly"))
      }
      output.yield(rest + ending)
      output.finish()
    }

    for try await piece in pieces {
      try await body.write(piece)
      credit.signal()
    }
    // Cancellation ends the loop too, and a text that is cut off must not pass for complete.
    try Task.checkCancellation()
  }
}
