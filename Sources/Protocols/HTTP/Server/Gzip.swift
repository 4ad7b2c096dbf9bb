internal import CZ

/// gzip (RFC 1952) of bodies.
enum Gzip {
  /// Level 1: on 11.6 MB of allocation stubs it made 160 MB/s and 2.50 MB, zlib's default of 6 made 71 MB/s and 2.19 MB.
  static let level: Int32 = 1

  /// The compressed form, or nil if it would not be smaller (or zlib has no memory): then the body goes out as it is.
  static func compress(_ bytes: [UInt8]) -> [UInt8]? {
    guard bytes.count > 18, bytes.count <= Int(UInt32.max) else { return nil }
    var stream = z_stream()
    guard serai_gzip_begin(&stream, level) == Z_OK else { return nil }
    defer { deflateEnd(&stream) }
    var complete = false
    // zlib's next_in is not const for history's sake; it does not write there.
    let output = [UInt8](unsafeUninitializedCapacity: bytes.count - 1) { target, count in
      bytes.withUnsafeBufferPointer { source in
        stream.next_in = UnsafeMutablePointer(mutating: source.baseAddress)
        stream.avail_in = UInt32(source.count)
        stream.next_out = target.baseAddress
        stream.avail_out = UInt32(target.count)
        complete = deflate(&stream, Z_FINISH) == Z_STREAM_END
        count = target.count - Int(stream.avail_out)
      }
    }
    return complete ? output : nil
  }

  /// Sends what `produce` writes in the compressed form. Its writes must not overlap.
  static func compress(_ produce: (HTTPBodyWriter) async throws -> Void, to writer: HTTPBodyWriter) async throws {
    guard let stream = Stream() else { throw HTTPStreamClosed() }
    try await produce(HTTPBodyWriter(forwardingTo: { try await writer.write(stream.add($0, flush: Z_NO_FLUSH)) }))
    try await writer.write(stream.add([], flush: Z_FINISH))
  }

  /// `@unchecked Sendable`: it belongs to one response, whose writes follow one another.
  private final class Stream: @unchecked Sendable {
    private static let stepBytes: Int = 32 << 10
    /// zlib keeps its address.
    private let state: UnsafeMutablePointer<z_stream> = .allocate(capacity: 1)

    /// Nil if zlib has no memory.
    init?() {
      state.initialize(to: z_stream())
      guard serai_gzip_begin(state, Gzip.level) == Z_OK else { return nil }
    }

    deinit {
      deflateEnd(state)
      state.deallocate()
    }

    /// Returns the compressed bytes that are ready, which may be none.
    func add(_ bytes: [UInt8], flush: Int32) -> [UInt8] {
      var output: [UInt8] = []
      bytes.withUnsafeBufferPointer { source in
        state.pointee.next_in = UnsafeMutablePointer(mutating: source.baseAddress)
        state.pointee.avail_in = UInt32(source.count)
        // zlib has taken all input once it leaves room in the output.
        repeat {
          output += [UInt8](unsafeUninitializedCapacity: Self.stepBytes) { target, count in
            state.pointee.next_out = target.baseAddress
            state.pointee.avail_out = UInt32(Self.stepBytes)
            deflate(state, flush)
            count = Self.stepBytes - Int(state.pointee.avail_out)
          }
        } while state.pointee.avail_out == 0
      }
      return output
    }
  }

  /// Whether an Accept-Encoding list allows gzip (RFC 9110 §12.5.3): named, or "*", and not with q=0.
  static func isAccepted(_ encodings: [String]) -> Bool {
    var wildcard = false
    for encoding in encodings {
      let parts = encoding.split(separator: ";").map { trimmedBlanks($0) }
      guard let name = parts.first else { continue }
      let refused = parts.dropFirst().contains { parameter in
        guard parameter.hasPrefix("q=") || parameter.hasPrefix("Q=") else { return false }
        return Double(parameter.dropFirst(2)) == 0
      }
      if equalsIgnoringASCIICase(name, "gzip") || equalsIgnoringASCIICase(name, "x-gzip") { return !refused }
      if name == "*" { wildcard = !refused }
    }
    return wildcard
  }

  /// Whether a media type is worth compressing: text and JSON are, pictures and archives are not.
  static func isCompressible(contentType: String?) -> Bool {
    guard let contentType else { return true }
    let type = trimmedBlanks(contentType.split(separator: ";").first ?? "").lowercased()
    return type.hasPrefix("text/") || type.hasSuffix("json") || type.hasSuffix("xml") || type.hasSuffix("javascript")
  }
}
