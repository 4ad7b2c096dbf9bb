internal import CArchive
internal import Linux

/// libarchive's writer of GNU tar, which takes names as bytes and has no limit on their length or a file's size.
final class ArchiveWriter {
  private let archive: OpaquePointer
  private let file: OpenFile
  private let context: FetchContext

  init(_ file: OpenFile, _ context: FetchContext) throws(ArtifactError) {
    if let problem = serai_archive_try_load() {
      throw ArtifactError(.system, "pack \(context.what): \(String(cString: problem))")
    }
    guard let archive = archive_write_new() else { throw ArtifactError(.system, "pack \(context.what): no memory") }
    (self.archive, self.file, self.context) = (archive, file, context)
    archive_write_set_format_gnutar(archive)
    if archive_write_open_fd(archive, file.descriptor.number) != ARCHIVE_OK { throw failure }
  }

  deinit { archive_write_free(archive) }

  private var failure: ArtifactError {
    let reason: String = archive_error_string(archive).map { String(cString: $0) } ?? "unknown reason"
    return ArtifactError(.system, "pack \(context.what): \(reason)")
  }

  /// Begins a file, a directory or a link.
  func add(_ path: EntryPath, _ status: FileStatus, linkTo target: ExactPath? = nil) throws(ArtifactError) {
    guard let entry = archive_entry_new() else { throw failure }
    defer { archive_entry_free(entry) }
    ExactPath(bytes: path.bytes).withPath { archive_entry_set_pathname(entry, $0) }
    target?.withPath { archive_entry_set_symlink(entry, $0) }
    archive_entry_set_mode(entry, (status.kind?.rawValue ?? 0) | (status.permissions & 0o777))
    archive_entry_set_size(entry, status.kind == .regular ? Int64(clamping: status.size) : 0)
    archive_entry_set_mtime(entry, Int(clamping: max(status.modifiedNanoseconds, 0) / 1_000_000_000), 0)
    if archive_write_header(archive, entry) < ARCHIVE_WARN { throw failure }
  }

  /// The next bytes of a file.
  func write(_ bytes: [UInt8]) throws(ArtifactError) {
    if archive_write_data(archive, bytes, bytes.count) < 0 { throw failure }
  }

  func finish() throws(ArtifactError) {
    if archive_write_close(archive) != ARCHIVE_OK { throw failure }
  }
}
