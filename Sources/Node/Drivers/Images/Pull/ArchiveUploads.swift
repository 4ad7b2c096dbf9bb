internal import Linux
internal import Locks

/// Image archives that arrive in parts, because a request's body is held in memory. They are files without names, so
/// nothing is left of them when the agent ends. Every method blocks.
final class ArchiveUploads: Sendable {
  private struct Upload: Sendable {
    var file: OpenFile
    var size: Int64 = 0
    /// Monotonic nanoseconds.
    var writtenAt: Int64 = 0
  }

  private static let most: Int = 16
  private static let idleNanoseconds: Int64 = 600_000_000_000

  private let uploads: Mutex<[String: Upload]> = Mutex([:])

  /// Adds a part. A failure ends the upload.
  /// - Returns: the whole archive after its last part.
  func add(_ part: ArchivePart, in catalog: Catalog, limits: ImageLimits) throws -> OpenFile? {
    removeIdle()
    var upload: Upload = try uploads.withLock { uploads in
      if let begun = uploads.removeValue(forKey: part.upload), part.offset != 0 { return begun }
      guard uploads.count < Self.most else {
        throw ImageError(.temporary, "\(Self.most) other archives are being sent to this node: try again later")
      }
      let path: String = catalog.temporaryPath()
      let file: OpenFile = OpenFile(try FileDescriptor.open(path, [.readWrite, .create, .exclusive]))
      try Files.remove(path)
      return Upload(file: file)
    }
    guard part.offset == upload.size else {
      throw ImageError(
        .invalid, "a part begins at byte \(part.offset), but \(upload.size) have arrived: send the archive again")
    }
    guard Int64(part.bytes.count) <= limits.imageBytes - upload.size else { throw ImageBudget(limits).tooLarge }
    try upload.file.checkFreeSpace()
    try upload.file.descriptor.writeAll(part.bytes)
    if part.isLast { return upload.file }
    upload.size += Int64(part.bytes.count)
    upload.writtenAt = Clock.monotonicNanoseconds
    uploads.withLock { [upload] in $0[part.upload] = upload }
    return nil
  }

  /// Ends the uploads that their senders have given up.
  func removeIdle() {
    let limit: Int64 = Clock.monotonicNanoseconds - Self.idleNanoseconds
    uploads.withLock { $0 = $0.filter { $0.value.writtenAt > limit } }
  }
}

/// A part of an image archive: one request to `PUT /v1/client/images/load`.
public struct ArchivePart: Sendable {
  /// The sender's name for the archive; any for one that comes whole.
  public var upload: String
  /// Where in the archive the part begins.
  public var offset: Int64
  /// Its content.
  public var bytes: [UInt8]
  /// Whether the archive ends with it.
  public var isLast: Bool

  /// A part.
  public init(upload: String, offset: Int64, bytes: [UInt8], isLast: Bool) {
    (self.upload, self.offset, self.bytes, self.isLast) = (upload, offset, bytes, isLast)
  }
}
