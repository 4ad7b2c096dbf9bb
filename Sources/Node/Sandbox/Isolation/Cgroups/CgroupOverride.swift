internal import Linux

/// Groups of whoever runs the host in which a task is put: what they limit holds for it. They must be there before it.
public enum CgroupOverride: Sendable, Equatable, CustomStringConvertible {
  /// Version 1: in the hierarchies of these controllers the task is in a group of the host's, named by its path, instead of
  /// its own.
  case controllers([String: String])
  /// Version 2: the task's own group, by which it is ended and counted, lies in this one.
  case below(String)

  /// As a job writes it.
  public var description: String {
    switch self {
    case .controllers(let groups): groups.map { "\($0.key)=\($0.value)" }.sorted().joined(separator: ",")
    case .below(let path): path
    }
  }

  /// Refuses paths that name a group on no host.
  public func checkNames() throws(SandboxError) {
    switch self {
    case .below(let path): _ = try Self.segments(of: path, "cgroupOverride")
    case .controllers(let groups):
      for (controller, path) in groups { _ = try Self.segments(of: path, "cgroupOverride.\(controller)") }
    }
  }

  private static func segments(of path: String, _ field: String) throws(SandboxError) -> [Substring] {
    let parts: [Substring] = path.pathSegments
    guard !parts.isEmpty, !parts.contains(".."), !parts.contains("."), !path.utf8.contains(0) else {
      throw SandboxError(field, path, "must be the path of a group below the hierarchy's root, without \"..\"")
    }
    return parts
  }

  /// A group's path relative to its hierarchy, from one that may begin with where that is mounted.
  ///
  /// - Throws: when there is no such group, or the path leads elsewhere.
  static func existing(_ path: String, below mount: String, _ field: String) throws(SandboxError) -> String {
    let inside = path.hasPrefix(mount + "/") ? path.dropFirst(mount.utf8.count) : path[...]
    let relative: String = try segments(of: String(inside), field).joined(separator: "/")
    guard Files.exists("\(mount)/\(relative)/cgroup.procs") else {
      throw SandboxError(field, path, "there is no such group below \(mount): make it before the task starts")
    }
    return relative
  }
}
