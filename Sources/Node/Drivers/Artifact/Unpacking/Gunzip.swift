internal import CZ

/// Decompresses gzip data (RFC 1952) with zlib, which verifies the CRC and length of each member. libarchive does not.
final class Gunzip {
  static let magic: [UInt8] = [0x1F, 0x8B]

  private let source: ArchiveStream.Source
  /// zlib keeps the stream's address.
  private let stream: UnsafeMutablePointer<z_stream> = .allocate(capacity: 1)
  private var input: ArraySlice<UInt8> = []
  private var isAtEnd: Bool = false

  init(_ source: @escaping ArchiveStream.Source, verifiesCRC: Bool) throws(ArtifactError) {
    self.source = source
    stream.initialize(to: z_stream())

    guard serai_gunzip_begin(stream) == Z_OK else {
      throw ArtifactError(.system, "there is no memory to read gzip data")
    }
    inflateValidate(stream, verifiesCRC ? 1 : 0)
  }

  deinit {
    inflateEnd(stream)
    stream.deallocate()
  }

  /// Returns the next bytes of all members; none at the end. Bytes behind the last member are ignored, as by gzip(1).
  /// - Throws: the source's error, or `.refused` for data that is truncated or damaged.
  func next() throws -> [UInt8] {
    try [UInt8](unsafeUninitializedCapacity: ArchiveStream.chunkBytes) { output, count in
      while count < ArchiveStream.chunkBytes, !isAtEnd {
        count += try decompress(into: UnsafeMutableBufferPointer(rebasing: output[count..<ArchiveStream.chunkBytes]))
      }
    }
  }

  /// Returns the number of bytes written, which may be 0.
  private func decompress(into output: UnsafeMutableBufferPointer<UInt8>) throws -> Int {
    if input.isEmpty { input = try source()[...] }

    let result = input.withUnsafeBufferPointer { input in
      stream.pointee.next_in = UnsafeMutablePointer(mutating: input.baseAddress)
      stream.pointee.avail_in = UInt32(input.count)
      stream.pointee.next_out = output.baseAddress
      stream.pointee.avail_out = UInt32(output.count)
      return inflate(stream, Z_NO_FLUSH)
    }
    guard result == Z_OK || result == Z_STREAM_END else {
      let reason = stream.pointee.msg.map { String(cString: $0) } ?? "it ends too early"
      throw ArtifactError(.refused, "its gzip data is damaged: \(reason)")
    }

    input = input.suffix(Int(stream.pointee.avail_in))
    let count = output.count - Int(stream.pointee.avail_out)
    if result == Z_STREAM_END { try beginNextMember() }
    return count
  }

  private func beginNextMember() throws {
    while input.count < Self.magic.count, case let chunk = try source(), !chunk.isEmpty {
      input = ArraySlice(Array(input) + chunk)
    }

    isAtEnd = !input.starts(with: Self.magic)
    inflateReset(stream)
  }
}
