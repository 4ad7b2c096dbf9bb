import Linux

/// The directories in which children that wait for a task make layers of overlays. What is in them belongs to one of these
/// children, by the beginning of its name; a task takes what it needs away by renaming it.
final class Staging {
  /// Those that were cleaned of what a supervisor that was killed has left.
  private var known: Set<String> = []

  /// Where a child of this name may make layers; nil: nowhere, the directory cannot be had.
  func prefix(for child: String, in directory: String) -> String? {
    do {
      try Files.makeDirectories(directory, permissions: 0o700)
      let status = try FileStatus.of(directory, followLink: false)
      guard status.kind == .directory, status.uid == 0, status.permissions & 0o077 == 0 else { return nil }
      if known.insert(directory).inserted { removeAll(in: directory) { _ in true } }
      return "\(directory)/\(child)."
    } catch {
      // Layers are then made when there is a task, which says what is wrong with its own directory.
      return nil
    }
  }

  /// Removes what a child has left that has taken its steps, and has become a task or ended.
  func remove(_ prefix: String) {
    let name = String(prefix.split(separator: "/").last ?? "")
    removeAll(in: Files.parent(of: prefix)) { $0.hasPrefix(name) }
  }

  private func removeAll(in directory: String, where isMeant: (String) -> Bool) {
    let entries = (try? FileDescriptor.open(directory, [.readOnly, .directory, .noFollow]).entries()) ?? []
    for entry in entries where isMeant(entry.name) {
      logFailure(of: "remove staged layers") { try Files.removeTree("\(directory)/\(entry.name)") }
    }
  }
}
