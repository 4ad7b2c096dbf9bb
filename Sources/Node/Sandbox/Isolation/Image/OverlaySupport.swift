internal import Linux

/// Tries what overlays can do on this host. Leaves nothing behind.
public enum OverlaySupport {
  /// Whether these directories, seen with a task's ids, can be layers of an overlay (Linux 5.19).
  ///
  /// - Returns: nil when they can, else why not.
  public static func idmappedLayerProblem(below directories: [String]) -> String? {
    directories.compactMap { idmappedLayerProblem(in: Files.nearestExisting($0)) }.first
  }

  private static func idmappedLayerProblem(in directory: String) -> String? {
    do throws(SystemError) {
      let layer: DetachedMount = try UserNamespace.trialMount(of: directory, recursive: false)
      try ScratchMounts.run { () throws(SystemError) in try tryOverlay(of: layer) }
      return nil
    } catch {
      guard error.operation.hasPrefix("fsconfig") else { return "\(error)" }
      return "overlays refuse idmapped layers in \(directory) (\(error.errno)); Linux 5.19 has them"
    }
  }

  /// Mounts an overlay of a layer. Only for the body of `ScratchMounts.run`.
  static func tryOverlay(of layer: borrowing DetachedMount) throws(SystemError) {
    // An overlay that is only read needs two.
    let empty: DetachedMount = try DetachedMount.create(type: "tmpfs", attributes: [])
    try ScratchMounts.attach(layer.descriptor)
    try ScratchMounts.attach(empty.descriptor)
    let layers: String = "/proc/self/fd/\(empty.descriptor.number):/proc/self/fd/\(layer.descriptor.number)"
    _ = try DetachedMount.create(type: "overlay", options: [("lowerdir", layers)], attributes: .readOnly)
  }

  /// Whether a directory can hold what tasks write to their overlays.
  ///
  /// - Parameter scratch: a path in it that does not exist.
  /// - Returns: nil when it can, else why not.
  public static func upperLayerProblem(at scratch: String) -> String? {
    // What cannot be removed is three empty directories.
    defer { try? Files.removeTree(scratch) }
    do throws(SystemError) {
      for name in ["lower", "upper", "work"] { try Files.makeDirectories("\(scratch)/\(name)", permissions: 0o700) }
      guard try FileDescriptor.open(scratch, [.readOnly, .directory]).hasEntryKinds() else { return withoutEntryKinds }
      try ScratchMounts.run { () throws(SystemError) in
        try CurrentProcess.changeDirectory(scratch)
        let options: [(String, String?)] = [("lowerdir", "lower"), ("upperdir", "upper"), ("workdir", "work")]
        let overlay: DetachedMount = try DetachedMount.create(type: "overlay", options: options, attributes: [])
        // One whose work directory is of no use is mounted read-only.
        try overlay.descriptor.open(beneath: ".", [.readOnly, .directory]).makeDirectory("written")
      }
      return nil
    } catch {
      return "overlays refuse it (\(error.errno))"
    }
  }

  /// The kernel mounts such an overlay, which then lists the files that were deleted.
  static let withoutEntryKinds: String = "its directories do not record file types, as on XFS with ftype=0"
}
