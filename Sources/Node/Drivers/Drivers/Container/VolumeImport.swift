internal import Async
internal import FileTrees
public import Images
internal import Isolation
internal import Linux

extension ContainerSettings {
  /// Copies a directory of the host into a named volume that does not exist or is empty. The volume has all files or none.
  public func importVolume(_ order: VolumeImportOrder) async throws(ImageError) {
    let (name, directory): (String, String) = (order.name, volumesDirectory)
    if let problem = ContainerMount.problem(ofVolumeName: name) { throw ImageError(.invalid, problem) }
    guard allowsVolumes else {
      throw ImageError(.invalid, "volumes are not enabled on this node (plugin option volumes { enabled = true })")
    }
    let source: String = order.source.isEmpty ? "/var/lib/docker/volumes/\(name)/_data" : order.source
    guard source.isAbsolutePath, !source.utf8.contains(0) else {
      throw ImageError(.invalid, "the directory to copy must be an absolute path on the node")
    }
    try await BlockingPool.mounts.run { () throws(ImageError) in
      do throws(SystemError) { try Self.copy(source, to: name, in: directory) } catch {
        let isMistake: Bool = [.noSuchFile, .notDirectory, .notEmpty, .invalidArgument].contains(error.errno)
        throw ImageError(isMistake ? .invalid : .system, "import the volume \"\(name)\": \(error)")
      }
    }
  }

  private static func copy(_ source: String, to name: String, in directory: String) throws(SystemError) {
    let from: FileDescriptor = try FileDescriptor.open(
      source, [.readOnly, .directory], advice: "name the directory on the node that has the volume's files")
    try Files.makeDirectories(directory, permissions: 0o700)
    guard directory.realPath.path(below: source.realPath) == nil else {
      throw SystemError("copy", source, .invalidArgument, advice: "it contains the node's volumes")
    }
    let volumes: FileDescriptor = try FileDescriptor.open(directory, [.readOnly, .directory])
    if volumes.has(name), try !volumes.open(beneath: name, [.readOnly, .directory]).entries(limit: 1).isEmpty {
      throw SystemError("fill", "\(directory)/\(name)", .notEmpty, advice: "stop its tasks and remove it first")
    }
    // One import at a time, so what is here is left from one that was interrupted. No volume has such a name.
    try volumes.lock()
    let staging: String = directory + "/.import"
    try Files.removeTree(staging)
    defer { try? Files.removeTree(staging) }
    let copy: OpenFile = OpenFile(try volumes.ensureDirectory(".import"))
    try TreeWriter.copy(from, to: copy.descriptor)
    try copy.descriptor.synchronizeFileSystem()
    try volumes.rename(".import", to: name)
    try volumes.synchronize()
  }
}
