internal import Linux
internal import Workload

/// Where exports keep their temporary copies of volumes. Calls block.
struct ExportSpace: Sendable {
  /// The directory of one copy.
  struct Place: Sendable {
    let path: String
    /// Free to the file system, but set aside for disks with project quotas.
    private let promisedBytes: UInt64

    /// - Parameter base: a directory of the same file system that exists already.
    init(_ path: String, beside base: String) {
      self.path = path
      promisedBytes = DiskSpace.promisedBytes(at: base)
    }

    /// Throws unless so many bytes can be added. A copy leaves twice the margin at which the node begins to stop allocations.
    func requireSpace(for bytes: Int64 = 0) throws {
      let status = try FileDescriptor.open(path, .directory).fileSystem()
      let spare = DiskPressure(bytesOf: status).spare
      let hasInodes = status.files == 0 || DiskPressure(inodesOf: status).spare > 0
      if hasInodes, spare - min(spare, promisedBytes) > UInt64(clamping: bytes) { return }

      throw ClientError(.invalid, "there is too little free space in \(Files.parent(of: path))")
    }
  }

  /// The volumes' own file system comes first. It is likely to be the larger one, and to keep all attributes of their files.
  private let directories: [(base: String, copies: String)]

  init(volumes: String, state: String) {
    directories = [(volumes, volumes + "/private/.exports"), (state, state + "/exports")]
  }

  func removeLeftovers() throws {
    for directory in directories where Files.exists(directory.copies) { try Files.removeTree(directory.copies) }
  }

  /// Makes an empty directory, which the caller must delete. Only root can reach it, since a copy keeps set-user-id files.
  func makePlace(for bytes: Int64, outside volume: String) throws -> Place {
    var problem: any Error = ClientError(.invalid, "the volume contains the node's data directory")

    for (base, copies) in directories where Files.exists(base) && !copies.pathSegments.starts(with: volume.pathSegments)
    {
      let place = Place("\(copies)/\(UInt64.random(in: 0...UInt64.max))", beside: base)
      do {
        try Files.makeDirectories(copies, permissions: 0o700)
        try Files.makeDirectories(place.path, permissions: 0o700)
        try place.requireSpace(for: bytes)
        return place
      } catch {
        // It may not have been made.
        try? Files.removeTree(place.path)
        problem = error
      }
    }
    throw problem
  }
}
