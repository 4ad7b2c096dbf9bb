internal import Isolation
internal import Linux

/// Lays the directories of `image_paths` that a task names into its sandbox, at their own paths.
///
/// A directory is read-only, for backing files and what `args` name, and the task's image in it is writable. QEMU is not
/// root, so it gets CAP_DAC_OVERRIDE in the allocation's user namespace, where that reaches only idmapped mounts.
struct HostImages {
  let settings: IsolationSettings

  /// Blocks.
  func expose(to sandbox: inout Sandbox, _ config: QemuConfig) throws(DriverError) {
    let hasTaskIDs: Bool = sandbox.userNamespace != nil
    let image: (directory: String, file: String)? = try hostImage(config, ownPlaces: sandbox.mounts.map(\.target))
    let named: [String] = settings.qemu.imagePaths.filter { directory in
      !directory.pathSegments.isEmpty && Files.exists(directory)
        && (directory == image?.directory
          || config.arguments.contains { $0.contains(Self.normalized(directory) + "/") })
    }
    var mounts: [Mount] = named.map(Self.normalized).sorted().map {
      .bind($0, at: $0, readOnly: true, hasTaskIDs: hasTaskIDs)
    }
    if let image {
      var mount: Mount = .bind(image.file, at: image.file, hasTaskIDs: hasTaskIDs)
      mount.trustedPrefix = Self.normalized(image.directory)
      mounts.append(mount)
    }
    sandbox.mounts += mounts
    if hasTaskIDs, !mounts.isEmpty, sandbox.capabilities?.contains("dac_override") == true,
      !sandbox.ambientCapabilities.contains("dac_override")
    {
      sandbox.ambientCapabilities.append("dac_override")
    }
  }

  /// The image with its links resolved, and the entry of `image_paths` that allows it; nil for a file of the task's own.
  private func hostImage(_ config: QemuConfig, ownPlaces: [String]) throws(DriverError)
    -> (directory: String, file: String)?
  {
    let (path, allowed): (String, [String]) = (config.imagePath, settings.qemu.imagePaths)
    guard config.isImagePathAbsolute, !(ownPlaces + ["/local", "/secrets"]).contains(where: path.isWithin) else {
      return nil
    }
    guard let directory = allowed.first(where: path.isWithin) else {
      throw DriverError(
        .configuration,
        "image_path \"\(path)\" is not in the allowed paths: fetch the image with an artifact block, or add its directory to "
          + "image_paths of plugin \"qemu\" (\(allowed.isEmpty ? "none" : allowed.joined(separator: ", ")))")
    }
    let relative: String = path.pathSegments.dropFirst(directory.pathSegments.count).joined(separator: "/")
    do throws(SystemError) {
      let folder = try FileDescriptor.open(directory, [.path, .directory])
      let file = try folder.open(beneath: relative, [.path], resolve: [.beneath, .noMagicLinks])
      guard try file.status().kind == .regular, let base = try Files.readLink("/proc/self/fd/\(folder.number)"),
        let resolved = try Files.readLink("/proc/self/fd/\(file.number)")
      else { throw SystemError("use", path, .invalidArgument, advice: "it must be a regular file") }
      let inside: [Substring] = directory.pathSegments + resolved.pathSegments.dropFirst(base.pathSegments.count)
      return (directory, "/" + inside.joined(separator: "/"))
    } catch {
      let reason: String =
        error.errno == .crossDevice ? "it leads out of \(directory), or through an absolute link" : "\(error)"
      throw DriverError(.configuration, "image_path \"\(path)\": \(reason)")
    }
  }

  private static func normalized(_ path: String) -> String { "/" + path.pathSegments.joined(separator: "/") }
}
