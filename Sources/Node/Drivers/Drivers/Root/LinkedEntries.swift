internal import Isolation
internal import Linux

// A `chroot_env` entry that is a symbolic link shows its target. It stays a link where that has the same effect, as for /bin
// beside a merged /usr.
extension Root {
  /// A task has its own of these.
  private static let kernelDirectories: [String] = ["/dev", "/proc", "/sys"]

  /// The entries that the host has, with each link replaced that would not lead to its target in the task. Blocks.
  var resolvedEntries: [ChrootEntry] {
    entries.compactMap { entry in
      do throws(SystemError) {
        let isLink: Bool = try FileStatus.of(entry.source, followLink: false).kind == .symbolicLink
        return isLink ? resolved(link: entry) : entry
      } catch {
        // Not every host has /lib32 or /run/resolvconf. The start reports any other error.
        return error.errno == .noSuchFile ? nil : entry
      }
    }
  }

  /// Applies `resolvedEntries`, and removes the links that an earlier start has left in their places. Blocks.
  mutating func resolveLinks() {
    let resolved = resolvedEntries
    for entry in resolved where !entries.contains(entry) {
      // Usually nothing is there. If a link stays, the start reports it.
      try? removeLink(at: entry.target)
    }
    entries = resolved
  }

  private func resolved(link entry: ChrootEntry) -> ChrootEntry {
    guard let text = try? Files.readLink(entry.source), let kind = try? FileStatus.of(entry.source).kind,
      kind == .directory || kind == .regular
    else { return entry }

    let real = entry.source.realPath
    if Self.kernelDirectories.contains(where: real.isWithin) { return entry }

    // The job's files cannot lie in a link.
    if entry.hasJobFiles(in: taskDirectory) { return ChrootEntry(real, entry.target) }

    let destination = (text.isAbsolutePath ? text : "\(Files.parent(of: entry.target))/\(text)").normalizedPath
    let others = entries.filter { $0 != entry }
    let leadsToTarget = others.contains { other in
      guard let shown = other.hostPath(of: destination) else { return false }
      // No part of a real path is a link, so the host need not be asked in the usual case.
      return shown == real || (shown.realPath == real && real.isWithin(other.source.realPath))
    }
    if leadsToTarget { return entry }

    // Where another entry shows the link itself, nothing can be mounted on it. The target goes where the link leads.
    guard others.contains(where: { $0.hostPath(of: entry.target) == entry.source }) else {
      return ChrootEntry(real, entry.target)
    }
    return others.contains { destination.isWithin($0.target) } ? entry : ChrootEntry(real, destination)
  }

  private func removeLink(at target: String) throws(SystemError) {
    guard let name = target.pathSegments.last.map(String.init) else { return }

    let parent = try FileDescriptor.open(taskDirectory, [.path, .directory])
      .open(beneath: "." + Files.parent(of: target), [.path, .directory], resolve: [.beneath, .noSymlinks])
    if try parent.status(of: name).kind == .symbolicLink { try parent.remove(name) }
  }
}

extension ChrootEntry {
  /// The host's path for a path in the task; nil if that lies outside of this entry.
  func hostPath(of path: String) -> String? {
    path.path(below: target).map { "\(source)/\($0)".normalizedPath }
  }
}
