internal import CArchive
internal import Glibc

/// libarchive's reader over a stream of chunks, with a limit on its memory. Its users choose the format.
///
/// libarchive allocates what an archive asks for: a sparse map, a zip directory, an xz dictionary. A few kilobytes can ask
/// for gigabytes, and the library has no option against that. So every call into it goes through `call`, which reads from
/// the allocator what the thread has taken meanwhile. The sum is checked when the call returns and whenever it asks for
/// input. One chunk of input can add only a little, as long as a stream either decompresses or parses, never both.
package final class ArchiveStream {
  /// Returns the next bytes; none at the end.
  package typealias Source = () throws -> [UInt8]

  package static let chunkBytes: Int = 256 << 10
  /// Enough for a file with half a million holes.
  package static let tarMemory: Int64 = 32 << 20
  /// Enough for the highest levels of xz and zstd.
  static let decompressionMemory: Int64 = 192 << 20

  package let archive: OpaquePointer
  private let source: Source
  private var seek: ((Int64, Int32) -> Int64)?
  /// What libarchive was last given, which it reads until it asks again.
  private var buffer: UnsafeMutableRawBufferPointer = .allocate(byteCount: 0, alignment: 16)
  private var failure: (any Error)?

  private let memoryLimit: Int64
  private var heldBytes: Int64 = 0
  /// The thread's heap balance when control last passed to libarchive.
  private var balanceAtEntry: Int64 = 0

  package init(memoryLimit: Int64, _ source: @escaping Source) throws(ArtifactError) {
    if let problem = serai_archive_try_load() { throw ArtifactError(.system, String(cString: problem)) }
    guard let archive = archive_read_new() else {
      throw ArtifactError(.system, "there is no memory to read an archive")
    }

    self.archive = archive
    self.source = source
    self.memoryLimit = memoryLimit
  }

  deinit {
    archive_read_free(archive)
    buffer.deallocate()
  }

  /// - Parameter seek: moves the source as lseek(2) does. A zip file has its directory at the end.
  package func open(seek: ((Int64, Int32) -> Int64)? = nil) throws {
    self.seek = seek
    if seek != nil {
      archive_read_set_seek_callback(archive) { _, context, offset, whence in
        ArchiveStream.owner(context)?.seek?(offset, whence) ?? Int64(ARCHIVE_FATAL)
      }
    }

    let read:
      @convention(c) (OpaquePointer?, UnsafeMutableRawPointer?, UnsafeMutablePointer<UnsafeRawPointer?>?) -> Int =
        { _, context, result in ArchiveStream.owner(context)?.refill(result) ?? -1 }
    // Not retained: the archive is freed with this object.
    let context = Unmanaged.passUnretained(self).toOpaque()
    try call { archive_read_open($0, context, nil, read, nil) }
  }

  /// Calls libarchive.
  /// - Throws: the source's error, or an `ArtifactError` for too much memory or a result that is worse than a warning.
  @discardableResult package func call(_ function: (OpaquePointer) -> Int32) throws -> Int32 {
    balanceAtEntry = serai_heap_balance()
    let result = function(archive)
    chargeMemory()

    if let failure { throw failure }
    guard result < 0, result != ARCHIVE_WARN else { return result }
    throw ArtifactError(.refused, "it cannot be unpacked: \(lastProblem ?? "it is damaged or cut short")")
  }

  /// libarchive's text for the last error or warning.
  package var lastProblem: String? { archive_error_string(archive).map { String(cString: $0) } }

  /// The next entry's header, valid until the next call; nil at the end.
  package func nextHeader() throws -> OpaquePointer? {
    var header: OpaquePointer?
    let result = try call { archive_read_next_header($0, &header) }
    return result == ARCHIVE_EOF ? nil : header
  }

  /// The next bytes of the current entry; none at its end.
  func nextChunk() throws -> [UInt8] {
    try [UInt8](unsafeUninitializedCapacity: Self.chunkBytes) { buffer, count in
      try call { archive in
        let result = archive_read_data(archive, buffer.baseAddress, buffer.count)
        count = max(result, 0)
        return result < 0 ? ARCHIVE_FATAL : ARCHIVE_OK
      }
    }
  }

  /// An entry's time of modification since 1970, cut to the range of the result.
  package static func modifiedNanoseconds(of header: OpaquePointer) -> Int64 {
    let seconds = Int128(archive_entry_mtime(header))
    let fraction = Int128(archive_entry_mtime_nsec(header))
    // libarchive splits the decimal number of a pax record at its point, so the fraction has the sign of the seconds.
    return Int64(clamping: seconds * 1_000_000_000 + (seconds < 0 ? -fraction : fraction))
  }

  /// Copies a text of libarchive.
  package static func bytes(_ text: UnsafePointer<CChar>?) -> [UInt8]? {
    text.map { Array(UnsafeRawBufferPointer(start: $0, count: strlen($0))) }
  }

  private static func owner(_ context: UnsafeMutableRawPointer?) -> ArchiveStream? {
    context.map { Unmanaged<ArchiveStream>.fromOpaque($0).takeUnretainedValue() }
  }

  private func chargeMemory() {
    // libarchive also frees the little that it has allocated outside `call`, which must earn it no credit.
    heldBytes = max(0, heldBytes &+ serai_heap_balance() &- balanceAtEntry)
    guard heldBytes > memoryLimit, failure == nil else { return }

    failure = ArtifactError(
      .refused,
      "it cannot be unpacked within \(memoryLimit >> 20) MiB of memory: "
        + "pack it without sparse files, and with a standard level of compression")
  }

  private func refill(_ result: UnsafeMutablePointer<UnsafeRawPointer?>?) -> Int {
    chargeMemory()
    let count = failure == nil ? readSource() : -1
    balanceAtEntry = serai_heap_balance()

    result?.pointee = UnsafeRawPointer(buffer.baseAddress)
    return count
  }

  /// Not inlined, so that the chunk is freed before the balance is read: it would count in libarchive's favour.
  @inline(never) private func readSource() -> Int {
    do {
      let chunk = try source()
      if chunk.count > buffer.count {
        buffer.deallocate()
        buffer = .allocate(byteCount: chunk.count, alignment: 16)
      }
      chunk.withUnsafeBytes { buffer.copyMemory(from: $0) }
      return chunk.count
    } catch {
      failure = error
      return -1
    }
  }
}
