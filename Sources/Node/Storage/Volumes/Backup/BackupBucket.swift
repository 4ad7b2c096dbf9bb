internal import AWS
internal import Codec
internal import HTTP
internal import Model
internal import Transfer
internal import Workload

/// The backups of one volume name in S3. Each is the archive of an export, and a manifest that is written after it:
///
///     <prefix>/<namespace>/<name>/<backup id>.tar
///     <prefix>/<namespace>/<name>/<backup id>.json
///
/// The agent's own credentials are used. The namespace in each key keeps tenants from each other's backups.
struct BackupBucket: Sendable {
  private let bucket: S3Bucket
  private let folder: String

  init(_ text: String, for volume: DynamicHostVolume, client: AWSClient) throws {
    guard let address = BucketAddress(text) else { throw ClientError(.invalid, "\"\(text)\" is no S3 address") }
    guard ![".", ".."].contains(volume.name) else { throw ClientError(.invalid, "S3 cannot take the volume's name") }

    bucket = S3Bucket(address.bucket, client: client)
    folder = "\(address.prefix)\(percentEncoded(volume.namespace))/\(percentEncoded(volume.name))/"
  }

  private func key(of backup: VolumeBackup, _ suffix: String) -> String { "\(folder)\(backup.id).\(suffix)" }

  func manifests() async throws -> [BackupManifest] {
    var found: [BackupManifest] = []
    for key in try await bucket.keys(below: folder) where key.hasSuffix(".json") {
      // Other objects may lie there too, even those of a tenant whose prefix is longer.
      let bytes = try await bucket.get(key)
      guard let manifest = try? JSON.decode(BackupManifest.self, from: bytes) else { continue }
      if key == self.key(of: manifest.backup, "json") { found.append(manifest) }
    }
    return found
  }

  func add(_ wanted: BackupManifest, exporting archiver: VolumeArchiver) async throws {
    // A call can be repeated after an agent's restart, and must not change a backup that is listed.
    guard try await bucket.keys(below: key(of: wanted.backup, "json")).isEmpty else { return }

    let archive = ArchiveUpload(try await bucket.beginUpload(key(of: wanted.backup, "tar")), to: bucket)
    var manifest = wanted
    do {
      _ = try await archiver.export(to: archive, isLive: false) { await archive.expect($0.totalBytes) }
      manifest.backup.sizeBytes = try await archive.finish()
    } catch {
      // In a task of its own, because this one may be cancelled. S3 may be out of reach as well.
      await Task { try? await bucket.abandon(archive.upload) }.value
      throw error
    }
    try await bucket.put(key(of: manifest.backup, "json"), JSON.encode(manifest))
  }

  func archive(of backup: VolumeBackup) -> any ByteSource {
    ArchiveDownload(key: key(of: backup, "tar"), size: backup.sizeBytes, from: bucket)
  }

  func remove(_ backup: VolumeBackup) async throws {
    for suffix in ["json", "tar"] { try await bucket.delete(key(of: backup, suffix)) }
  }
}

private let leastPartBytes: Int = 8 << 20

/// Has one writer at a time.
private actor ArchiveUpload: ByteSink {
  /// Half of what S3 takes, since an archive is larger than its files.
  private static let plannedParts: Int64 = 5000

  private(set) var upload: S3Bucket.Upload
  private let bucket: S3Bucket
  private var partBytes: Int = leastPartBytes
  private var pending: [UInt8] = []
  private var size: Int64 = 0

  init(_ upload: S3Bucket.Upload, to bucket: S3Bucket) {
    self.upload = upload
    self.bucket = bucket
  }

  func expect(_ bytes: Int64) { partBytes = max(leastPartBytes, Int(bytes / Self.plannedParts)) }

  func write(_ bytes: [UInt8]) async throws {
    pending += bytes
    size += Int64(bytes.count)
    if pending.count >= partBytes { try await flush() }
  }

  /// - Returns: the size of the object.
  func finish() async throws -> Int64 {
    if !pending.isEmpty { try await flush() }
    try await bucket.finish(upload)
    return size
  }

  private func flush() async throws {
    var grown = upload
    try await bucket.add(exchange(&pending, with: []), to: &grown)
    upload = grown
  }
}

/// Has one reader at a time. Each range is a request of its own, so a broken connection costs only that range.
private actor ArchiveDownload: ByteSource {
  private let key: String
  private let size: Int64
  private let bucket: S3Bucket
  private var offset: Int64 = 0

  init(key: String, size: Int64, from bucket: S3Bucket) {
    self.key = key
    self.size = size
    self.bucket = bucket
  }

  func read() async throws -> [UInt8]? {
    guard offset < size else { return nil }

    let range = offset..<offset + min(Int64(leastPartBytes), size - offset)
    offset = range.upperBound
    return try await bucket.get(key, range: range)
  }
}
