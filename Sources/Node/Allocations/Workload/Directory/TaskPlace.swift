package import Drivers
internal import Linux

/// A place in a task's directories, resolved, so that two spellings of it are equal. Pure.
///
/// Jobs write `local/x`, `/local/x`, `${NOMAD_TASK_DIR}/x`, `/alloc/data/x`, `../alloc/data/x` as seen from the task's
/// directory and, with drivers that do not isolate, host paths of the same places. Nothing else of the host can be named,
/// nor another task's directory.
package struct TaskPlace: Hashable, Sendable {
  package static let local: TaskPlace = .init(names: ["local"])
  package static let secrets: TaskPlace = .init(names: ["secrets"])
  /// The directory that the allocation's tasks share.
  package static let shared: TaskPlace = .init(names: ["alloc"])
  package static let sharedData: TaskPlace = .init(names: ["alloc", "data"])

  /// The names that lead there from the task's directory, without "." and "..".
  private let components: [[UInt8]]

  package init(names: [Substring]) { components = names.map { Array($0.utf8) } }

  /// Nil for a path that leads out of the task's directories.
  /// - Parameter path: interpolated.
  package init?(_ path: String, _ directories: TaskDirectories) {
    if path.utf8.contains(0) { return nil }

    let names: [Substring] = Self.names(ofHostPath: path, directories) ?? path.pathSegments
    guard let resolved = Self.resolved(names, directories) else { return nil }
    self.init(names: resolved)
  }

  /// Nil for a path of the host that lies elsewhere.
  package init?(onHost path: String, _ directories: TaskDirectories) {
    guard Self.names(ofHostPath: path, directories) != nil else { return nil }
    self.init(path, directories)
  }

  package var names: [String] { components.map { String(decoding: $0, as: UTF8.self) } }

  /// Whether it is that place or lies below it.
  package func isWithin(_ other: TaskPlace) -> Bool { components.starts(with: other.components) }

  /// Whether one of the two is within the other.
  package func overlaps(_ other: TaskPlace) -> Bool { isWithin(other) || other.isWithin(self) }

  /// Its path on the host. Secrets that are in memory are only mounted there.
  package func hostPath(in directories: TaskDirectories) -> String {
    let base: String = isWithin(.shared) ? directories.allocation : directories.task
    return ([base] + names).joined(separator: "/")
  }

  private static func names(ofHostPath path: String, _ directories: TaskDirectories) -> [Substring]? {
    guard path.isAbsolutePath else { return nil }

    let names: [Substring] = path.pathSegments
    for (directory, inside) in [(directories.task, [Substring]()), (directories.shared, ["alloc"])] {
      let base: [Substring] = directory.pathSegments
      if names.starts(with: base, by: { $0.utf8.elementsEqual($1.utf8) }) {
        return inside + names.dropFirst(base.count)
      }
    }
    return nil
  }

  /// Nil where the names lead elsewhere: above the task's directory there are the shared one and its own.
  private static func resolved(_ names: [Substring], _ directories: TaskDirectories) -> [Substring]? {
    let own: Substring? = directories.task.pathSegments.last
    var below: [Substring] = []
    var isAbove: Bool = false

    for name in names where name != "." {
      if name == ".." {
        if isAbove { return nil }
        if below.popLast() == nil { isAbove = true }
      } else if isAbove, name == own {
        isAbove = false
      } else {
        if isAbove, name != "alloc" { return nil }
        isAbove = false
        below.append(name)
      }
    }
    return isAbove ? nil : below
  }
}
