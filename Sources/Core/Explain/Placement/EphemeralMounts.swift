import Codec
package import Model

/// In Docker and Compose, `pgdata:/data` and `./data:/data` outlive the container. In a job, the same text names a path in the
/// task's directory, which ends with the allocation.
extension Job {
  /// One sentence for each writable container volume that looks persistent and is not.
  package var ephemeralMountProblems: [String] {
    taskGroups.flatMap { group in
      group.tasks.flatMap { task in
        task.ephemeralMountProblems(in: group).map { "group \"\(group.name)\" > task \"\(task.name)\": \($0)" }
      }
    }
  }
}

extension JobTask {
  /// Directories whose names say that they belong to the allocation.
  private static let scratchDirectories: Set<Substring> = ["alloc", "local", "secrets", "tmp"]

  fileprivate func ephemeralMountProblems(in group: TaskGroup) -> [String] {
    guard ContainerOptions.drivers.contains(driver) else { return [] }

    return writableBinds.filter { looksPersistent($0.source, in: group) }.map { option, source, target in
      let name = Self.components(of: source).last ?? "data"
      let scratch = option == "volumes" ? "\"local/\(name):\(target)\"" : "`volumes = [\"local/\(name):\(target)\"]`"
      return "in \(option), \"\(source)\" is a directory of the allocation, so the next update would lose its data. "
        + "To keep the data, create a host volume, and write `volume \"\(name)\" { type = \"host\", source = \"\(name)\" }` "
        + "in the group and `volume_mount { volume = \"\(name)\", destination = \"\(target)\" }` in the task, "
        + "one setting per line. For scratch space, write \(scratch)"
    }
  }

  /// The paths that the container may write to. Named volumes are left out, because they outlive the allocation.
  private var writableBinds: [(option: String, source: Substring, target: Substring)] {
    var binds: [(option: String, source: Substring, target: Substring)] = []

    let hasNamedVolumes = config["volume_driver"]?.stringValue?.isEmpty == false
    for entry in (config["volumes"]?.arrayValue ?? []).compactMap(\.stringValue) where !hasNamedVolumes {
      let parts = entry.split(separator: ":")
      let isReadOnly = parts.count > 2 && parts[2].split(separator: ",").contains("ro")
      if parts.count >= 2, !isReadOnly { binds.append(("volumes", parts[0], parts[1])) }
    }

    for option in ["mount", "mounts"] {
      for mount in ContainerOptions.blocks(config[option]) where mount["type"]?.stringValue == "bind" {
        guard let source = mount["source"]?.stringValue, let target = mount["target"]?.stringValue else { continue }
        let isReadOnly = mount["readonly"] == .bool(true) || mount["readonly"] == .string("true")
        if !isReadOnly { binds.append((option, source[...], target[...])) }
      }
    }
    return binds
  }

  private func looksPersistent(_ source: Substring, in group: TaskGroup) -> Bool {
    // Only the node knows the value of a variable.
    if source.hasPrefix("/") || source.contains("$") { return false }

    let path = Self.components(of: source)
    guard let first = path.first else { return false }

    if first == ".." {
      // A second ".." leaves the allocation's directory for a path of the host.
      guard let sibling = path.dropFirst().first, sibling != ".." else { return false }
      return sibling != "alloc" && !group.tasks.contains { $0.name == sibling }
    }
    if Self.scratchDirectories.contains(first) { return false }

    let supplied = templates.compactMap(\.destPath) + artifacts.compactMap(\.relativeDest)
    return !supplied.map { Self.components(of: $0[...]) }.contains { $0.starts(with: path) || path.starts(with: $0) }
  }

  /// The names of a relative path, with ".." left only at the beginning.
  private static func components(of path: Substring) -> [Substring] {
    var names: [Substring] = []
    for name in path.split(separator: "/") where name != "." {
      if name == "..", let last = names.last, last != ".." { names.removeLast() } else { names.append(name) }
    }
    return names
  }
}
