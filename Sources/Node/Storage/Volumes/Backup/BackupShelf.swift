internal import Codec
internal import Linux
internal import Model
internal import Transfer
internal import Workload

/// The backups that this node keeps. Calls block.
///
///     <volume id>/incoming           the passes patch this working copy, which is no backup
///     <volume id>/<backup id>        written once; it shares unchanged files with the backup before
///     <volume id>/<backup id>.json   the manifest, without which that directory is a leftover
///     <volume id>/<backup id>.spare  the working copy between backups. It equals that backup, and shares no file with it
///
/// Nothing writes to a backup, so a later one cannot harm it. The shelf describes itself, so it serves a new cluster too.
struct BackupShelf: Sendable {
  private static let suffix: String = ".json"
  private static let spareSuffix: String = ".spare"

  /// Only root can reach it, since backups keep set-user-id files.
  private let directory: String

  init(volumes: String) { directory = volumes + "/private/.backups" }

  private func folder(of volume: Identifier) -> String { "\(directory)/\(volume)" }
  private func path(of backup: VolumeBackup) -> String { "\(folder(of: backup.volumeID))/\(backup.id)" }

  func has(_ backup: VolumeBackup) -> Bool { Files.exists(path(of: backup) + Self.suffix) }

  func manifests(named name: String, in namespace: String) throws -> [BackupManifest] {
    try names(in: directory).compactMap { Identifier($0) }.flatMap(manifests(of:))
      .filter { $0.volume.name == name && $0.volume.namespace == namespace }
  }

  func tree(of backup: VolumeBackup) throws -> FileTree {
    guard has(backup) else { throw ClientError(.invalid, "the node no longer has backup \(backup.id.short)") }
    return FileTree(volume: try .open(path(of: backup), .directory))
  }

  /// Makes the directory for the passes, from the last working copy if there is one.
  func incomingPath(of volume: Identifier) throws -> String {
    let folder = folder(of: volume)
    let path = folder + "/incoming"
    if let spare = try names(in: folder).first(where: { $0.hasSuffix(Self.spareSuffix) }) {
      try Files.rename("\(folder)/\(spare)", to: path)
    }
    try Files.makeDirectories(path, permissions: 0o700)

    // After a power cut a patched copy must not have the name of a backup.
    try FileDescriptor.open(folder, [.readOnly, .directory]).synchronize()
    return path
  }

  /// Makes a backup of the working copy, after the last pass.
  func addIncoming(as manifest: BackupManifest) throws {
    let incoming = folder(of: manifest.backup.volumeID) + "/incoming"
    try add(FileTree(volume: try .open(incoming, .directory)), as: manifest)
    try Files.rename(incoming, to: path(of: manifest.backup) + Self.spareSuffix)
  }

  /// Restores a backup without copying it, by moving the working copy over an empty directory.
  /// - Returns: false if no working copy equals the backup, or the directory is on another file system.
  func moveSpare(of backup: VolumeBackup, to target: String) throws -> Bool {
    guard has(backup), (try? Files.rename(path(of: backup) + Self.spareSuffix, to: target)) != nil else { return false }

    for parent in [folder(of: backup.volumeID), Files.parent(of: target)] {
      try FileDescriptor.open(parent, [.readOnly, .directory]).synchronize()
    }
    return true
  }

  /// Makes a backup of a tree that nothing changes meanwhile.
  func add(_ source: FileTree, as wanted: BackupManifest) throws {
    var manifest = wanted
    manifest.backup.sizeBytes = try source.survey().bytes
    let path = path(of: manifest.backup)
    let earlier = try manifests(of: manifest.backup.volumeID).map(\.backup).max { $0.time < $1.time }

    try removeLeftovers(of: manifest.backup.volumeID)
    try Files.makeDirectories(path, permissions: 0o700)
    // A restore frees or reuses the original of the replaced data right afterwards.
    let space = SpaceGuard(path: path, isForBackup: !manifest.backup.isReplacedData)
    try TreeDuplicate.write(
      source, into: FileTree(volume: try .open(path, .directory)), sharingWith: try earlier.map(tree(of:)),
      check: space.admit)
    try Files.replace(path + Self.suffix, with: JSON.encode(manifest), durable: true)
  }

  func remove(_ backup: VolumeBackup) throws {
    guard has(backup) else { return }

    // After a power cut no manifest may name a part of a backup.
    try Files.remove(path(of: backup) + Self.suffix)
    try FileDescriptor.open(folder(of: backup.volumeID), [.readOnly, .directory]).synchronize()
    try Files.removeTree(path(of: backup))
  }

  /// Frees what no backup needs. The caller makes sure that no backup of the volume is being made.
  func tidy(_ volume: Identifier) throws {
    try removeLeftovers(of: volume)

    let folder = folder(of: volume)
    guard Files.exists(folder), try !names(in: folder).contains(where: { $0.hasSuffix(Self.suffix) }) else { return }
    try Files.removeTree(folder)
  }

  private func removeLeftovers(of volume: Identifier) throws {
    let names = try names(in: folder(of: volume))
    for name in names where Identifier(name) != nil && !names.contains(name + Self.suffix) {
      try Files.removeTree("\(folder(of: volume))/\(name)")
    }
  }

  private func manifests(of volume: Identifier) throws -> [BackupManifest] {
    try names(in: folder(of: volume)).filter { $0.hasSuffix(Self.suffix) }.compactMap { name in
      // One that is being deleted, or is damaged, must not hide the others.
      try? JSON.decode(BackupManifest.self, from: try Files.read("\(folder(of: volume))/\(name)"))
    }
  }

  private func names(in path: String) throws -> [String] {
    Files.exists(path) ? try FileDescriptor.open(path, [.readOnly, .directory]).entries().map(\.name) : []
  }
}
