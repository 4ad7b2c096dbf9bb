internal import CArchive
internal import FileTrees
internal import Glibc
internal import Linux

/// Reads the formats that artifacts have: tar, compressed or not, zip, and single compressed files.
final class ArchiveReader {
  /// tar fills its last record with zeros, by default up to 10 KiB. The limit keeps endless zeros from being decompressed.
  private static let mostPaddingBytes: Int = 64 << 20

  private let stream: ArchiveStream
  /// The decompressed bytes that `stream` reads.
  private let source: ArchiveStream.Source
  private let context: FetchContext
  /// As the current entry's header states it.
  private var entryBytes: Int64 = 0

  /// Reads a pipe, or a file from its beginning.
  init(_ file: OpenFile, _ context: FetchContext) throws(ArtifactError) {
    serai_archive_use_utf8(true)
    self.context = context
    (stream, source) = try Self.explaining(context) { try Self.open(file, context) }
  }

  /// Whether a file begins as that format does.
  static func isCompressed(_ file: OpenFile, as format: ArtifactSource.Compression) -> Bool {
    let filter: Int32 =
      switch format {
      case .gzip: ARCHIVE_FILTER_GZIP
      case .bzip2: ARCHIVE_FILTER_BZIP2
      case .xz: ARCHIVE_FILTER_XZ
      case .zstd: ARCHIVE_FILTER_ZSTD
      }
    return head(of: file).flatMap(Decompressor.filter) == filter
  }

  /// Passes the content of one compressed file to a sink.
  static func decompress(
    _ file: OpenFile, from format: ArtifactSource.Compression, _ context: FetchContext, into sink: Extraction.Sink
  ) throws(ArtifactError) {
    guard isCompressed(file, as: format) else { throw context.refusal("it is not in \(format) format") }

    let content = try explaining(context) { try Decompressor.decompressing(chunks(of: file, context)) }
    while case let chunk = try explaining(context, content), !chunk.isEmpty { try sink(chunk) }
  }

  /// The next entry; nil at the end.
  func next() throws(ArtifactError) -> TreeEntry? {
    try context.checkCancellation()
    guard let header = try Self.explaining(context, stream.nextHeader) else {
      try readPadding()
      return nil
    }

    entryBytes = archive_entry_size(header)
    guard let path = try path(archive_entry_pathname(header)) else {
      throw context.refusal("an entry's name cannot be read: is it in the encoding that the archive declares?")
    }

    let modified = ArchiveStream.modifiedNanoseconds(of: header)
    return TreeEntry(
      path: EntryPath(bytes: path), kind: try kind(of: header), permissions: UInt32(archive_entry_perm(header)) & 0o777,
      modifiedNanoseconds: modified > 0 ? modified : nil)
  }

  /// Passes the content of the current entry to a sink.
  func read(into sink: Extraction.Sink) throws(ArtifactError) {
    var missingBytes = entryBytes
    while case let chunk = try Self.explaining(context, stream.nextChunk), !chunk.isEmpty {
      missingBytes -= Int64(chunk.count)
      try sink(chunk)
    }

    // libarchive can report the end of a sparse file before its last hole. For content that is cut short it has an error.
    while missingBytes > 0 {
      let zeros = [UInt8](repeating: 0, count: Int(min(missingBytes, Int64(ArchiveStream.chunkBytes))))
      missingBytes -= Int64(zeros.count)
      try sink(zeros)
    }
  }

  /// A compressed stream has its checksum at the end, which is behind the end of the archive in it.
  private func readPadding() throws(ArtifactError) {
    var count = 0
    while count < Self.mostPaddingBytes, case let chunk = try Self.explaining(context, source), !chunk.isEmpty {
      count += chunk.count
    }
  }

  private func kind(of header: OpaquePointer) throws(ArtifactError) -> TreeEntry.Kind {
    if let target = try path(archive_entry_hardlink(header)) { return .hardLink(EntryPath(bytes: target)) }

    switch UInt32(archive_entry_filetype(header)) {
    case UInt32(SERAI_ARCHIVE_REGULAR): return .file
    case UInt32(SERAI_ARCHIVE_DIRECTORY): return .directory
    case UInt32(SERAI_ARCHIVE_LINK): return .symbolicLink(try path(archive_entry_symlink(header)) ?? [])
    default: return .other
    }
  }

  private func path(_ text: UnsafePointer<CChar>?) throws(ArtifactError) -> [UInt8]? {
    if let text, strlen(text) > TreePath.mostBytes {
      throw context.refusal("it has a path of more than \(TreePath.mostBytes) bytes")
    }
    return ArchiveStream.bytes(text)
  }

  private static func open(_ file: OpenFile, _ context: FetchContext) throws -> (ArchiveStream, ArchiveStream.Source) {
    let head = head(of: file)
    var source = chunks(of: file, context)
    var seek: ((Int64, Int32) -> Int64)?

    if let head, Decompressor.filter(for: head) == nil {
      seek = { offset, whence in Int64(lseek(file.descriptor.number, off_t(offset), whence)) }
    } else {
      // Some servers compress a compressed archive once more.
      source = try Decompressor.decompressing(try Decompressor.decompressing(source))
    }

    // The entries of a zip file are compressed one by one.
    let isZip = head?.starts(with: "PK".utf8) == true
    let limit = isZip ? ArchiveStream.decompressionMemory : ArchiveStream.tarMemory
    let stream = try ArchiveStream(memoryLimit: limit, source)
    archive_read_support_format_tar(stream.archive)
    archive_read_support_format_zip(stream.archive)
    try stream.open(seek: seek)
    return (stream, source)
  }

  /// Returns nil for a pipe, which cannot be read at an offset.
  private static func head(of file: OpenFile) -> [UInt8]? {
    try? file.descriptor.read(upTo: Decompressor.headBytes, at: 0)
  }

  private static func chunks(of file: OpenFile, _ context: FetchContext) -> ArchiveStream.Source {
    lseek(file.descriptor.number, 0, SEEK_SET)
    return {
      try context.checkCancellation()
      return try file.descriptor.read(upTo: 64 << 10)
    }
  }

  /// Names the artifact in an error of its stream.
  private static func explaining<Value>(_ context: FetchContext, _ work: () throws -> Value) throws(ArtifactError)
    -> Value
  {
    do { return try work() } catch {
      try context.checkCancellation()
      throw ArtifactError((error as? ArtifactError)?.kind ?? .system, "\(context.what): \(error)")
    }
  }
}
