internal import CArchive
internal import Glibc
internal import Linux

/// libarchive's reader over a file: the formats that artifacts have. It only reads; `TreeWriter` makes the files.
final class ArchiveReader {
  private let archive: OpaquePointer
  private let file: OpenFile
  private let context: FetchContext

  /// Reads from the beginning of the file, whose offset it moves.
  /// - Parameter compression: of one compressed file; nil for tar or zip.
  init(_ file: OpenFile, compression: ArtifactSource.Compression?, _ context: FetchContext) throws(ArtifactError) {
    if let problem = serai_archive_try_load() {
      throw ArtifactError(.system, "unpack \(context.what): \(String(cString: problem))")
    }
    serai_archive_use_utf8()
    guard let archive = archive_read_new() else { throw ArtifactError(.system, "unpack \(context.what): no memory") }
    self.archive = archive
    self.file = file
    self.context = context
    switch compression {
    case .gzip?: archive_read_support_filter_gzip(archive)
    case .bzip2?: archive_read_support_filter_bzip2(archive)
    case .xz?: archive_read_support_filter_xz(archive)
    case .zstd?: archive_read_support_filter_zstd(archive)
    case nil:
      for add in [
        archive_read_support_filter_gzip, archive_read_support_filter_bzip2, archive_read_support_filter_xz,
        archive_read_support_filter_lzma, archive_read_support_filter_zstd, archive_read_support_format_tar,
        archive_read_support_format_zip,
      ] { _ = add(archive) }
    }
    if compression != nil { archive_read_support_format_raw(archive) }
    lseek(file.descriptor.number, 0, SEEK_SET)
    if archive_read_open_fd(archive, file.descriptor.number, 64 << 10) != ARCHIVE_OK { throw failure }
    // The raw format accepts any bytes. The file itself counts as the first filter.
    if let compression, archive_filter_count(archive) < 2 {
      throw context.refusal("it is not in \(compression) format")
    }
  }

  deinit { archive_read_free(archive) }

  private var failure: ArtifactError {
    let reason = archive_error_string(archive).map { String(cString: $0) } ?? "unknown reason"
    return context.refusal("it cannot be unpacked: \(reason)")
  }

  /// The next entry; nil at the end.
  func next() throws(ArtifactError) -> TreeEntry? {
    try context.checkCancellation()
    var pointer: OpaquePointer?
    let result = archive_read_next_header(archive, &pointer)
    if result == ARCHIVE_EOF { return nil }
    guard result == ARCHIVE_OK || result == ARCHIVE_WARN, let pointer else { throw failure }
    guard let path = Self.bytes(archive_entry_pathname(pointer)) else {
      throw context.refusal("an entry's name cannot be read: is it in the encoding that the archive declares?")
    }
    let kind: TreeEntry.Kind
    if let target = Self.bytes(archive_entry_hardlink(pointer)) {
      kind = .hardLink(EntryPath(bytes: target))
    } else {
      switch UInt32(archive_entry_filetype(pointer)) {
      case UInt32(SERAI_ARCHIVE_REGULAR): kind = .file
      case UInt32(SERAI_ARCHIVE_DIRECTORY): kind = .directory
      case UInt32(SERAI_ARCHIVE_LINK): kind = .symbolicLink(Self.bytes(archive_entry_symlink(pointer)) ?? [])
      default: kind = .other
      }
    }
    let seconds: Int = archive_entry_mtime(pointer)
    let nanoseconds: Int = min(max(archive_entry_mtime_nsec(pointer), 0), 999_999_999)
    return TreeEntry(
      path: EntryPath(bytes: path), kind: kind, permissions: UInt32(archive_entry_perm(pointer)) & 0o777,
      modified: seconds > 0 ? timespec(tv_sec: seconds, tv_nsec: nanoseconds) : nil)
  }

  /// Passes the content of the current entry to a sink.
  func read(into sink: TreeWriter.Sink) throws(ArtifactError) {
    while true {
      var result = 0
      let bytes = [UInt8](unsafeUninitializedCapacity: 64 << 10) { buffer, count in
        result = archive_read_data(archive, buffer.baseAddress, buffer.count)
        count = max(result, 0)
      }
      if result < 0 { throw failure }
      if result == 0 { return }
      try sink(bytes)
    }
  }

  private static func bytes(_ text: UnsafePointer<CChar>?) -> [UInt8]? {
    text.map { Array(UnsafeRawBufferPointer(start: $0, count: strlen($0))) }
  }
}
