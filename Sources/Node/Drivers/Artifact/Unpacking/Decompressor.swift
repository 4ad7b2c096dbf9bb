internal import CArchive

/// Undoes gzip, zstd, bzip2, xz or lzma, as the first bytes say: media types are often wrong about the compression.
package enum Decompressor {
  /// So many bytes tell the format.
  static let headBytes: Int = 16
  /// The length of an empty bzip2 file. libarchive takes anything shorter for empty too.
  private static let shortestBzip2Bytes: Int = 14

  /// Returns libarchive's code for the compression of data that begins so; nil if it has none.
  static func filter(for head: [UInt8]) -> Int32? {
    func has(_ magic: some Sequence<UInt8>, at offset: Int = 0) -> Bool { head.dropFirst(offset).starts(with: magic) }

    if has(Gunzip.magic) { return ARCHIVE_FILTER_GZIP }
    if has([0xFD, 0x37, 0x7A, 0x58, 0x5A, 0]) { return ARCHIVE_FILTER_XZ }
    // An ordinary frame, or one that is to be skipped.
    if has([0x28, 0xB5, 0x2F, 0xFD]) || has([0x2A, 0x4D, 0x18], at: 1) { return ARCHIVE_FILTER_ZSTD }
    // After the level comes a block, or the end of an empty file.
    let hasBlock = has("1AY&SY".utf8, at: 4) || has("\u{17}rE8P".utf8, at: 4)
    if has("BZh".utf8), hasBlock, head.count >= shortestBzip2Bytes { return ARCHIVE_FILTER_BZIP2 }
    // The size of the dictionary tells it from a tar file whose first name is "]".
    if has([0x5D, 0, 0]), !has([0, 0], at: 3) { return ARCHIVE_FILTER_LZMA }
    return nil
  }

  /// The decompressed form of a source, or the same bytes if they are not compressed.
  /// - Parameter hasDigest: the caller verifies a digest of the result, which makes gzip's CRC redundant.
  package static func decompressing(hasDigest: Bool = false, _ source: @escaping ArchiveStream.Source) throws
    -> ArchiveStream.Source
  {
    var head: [UInt8] = []
    while head.count < headBytes {
      let chunk = try source()
      if chunk.isEmpty { break }
      head += chunk
    }

    var pending: [UInt8]? = head
    let whole: ArchiveStream.Source = { try pending.take() ?? source() }
    guard let filter = filter(for: head) else { return whole }
    if filter == ARCHIVE_FILTER_GZIP { return try Gunzip(whole, verifiesCRC: !hasDigest).next }

    let stream = try ArchiveStream(memoryLimit: ArchiveStream.decompressionMemory, whole)
    // Naming the filter turns off detection, which would also undo compression within compression, without bound.
    try stream.call { archive_read_append_filter($0, filter) }
    // The oldest supported libarchive cannot be told that the format is raw. It has to detect that.
    archive_read_support_format_empty(stream.archive)
    archive_read_support_format_raw(stream.archive)
    try stream.open()
    // Detection takes a damaged first block for empty content, and only the error's text tells them apart.
    try stream.call { _ in stream.lastProblem == nil ? ARCHIVE_OK : ARCHIVE_FATAL }

    var isAtEnd = try stream.nextHeader() == nil
    return {
      if isAtEnd { return [] }
      let chunk = try stream.nextChunk()
      isAtEnd = chunk.isEmpty
      return chunk
    }
  }
}
