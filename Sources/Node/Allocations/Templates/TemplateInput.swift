internal import Drivers
internal import Linux
internal import Workload

/// A file that a template reads: its `source`, or what it gives to `file`.
enum TemplateInput: Sendable {
  case task(TaskPath)
  /// Only with `disable_file_sandbox`. Links are followed.
  case host(String)

  /// Longest source, and longest file that a template reads.
  static let longest: Int = 16 << 20

  /// Nil for a path that templates may not read.
  init?(_ path: String, _ directories: TaskDirectories, readsHost: Bool) {
    if let place = TaskPath(path, directories), !(readsHost && directories.isOfHost(path)) {
      self = .task(place)
    } else if readsHost, !path.utf8.contains(0) {
      self = .host(path.hasPrefix("/") ? path : directories.task + "/" + path)
    } else {
      return nil
    }
  }

  func read() throws(SystemError) -> [UInt8] {
    switch self {
    case .task(let place): return try place.read(limit: Self.longest)
    case .host(let path):
      // Before it is opened, which a device may act on.
      guard try status().kind == .regular else {
        throw SystemError("read", path, .invalidArgument, advice: "it is no regular file")
      }
      return try FileDescriptor.open(path, [.readOnly, .nonBlocking, .noControllingTerminal]).readAll(
        limit: Self.longest)
    }
  }

  func status() throws(SystemError) -> FileStatus {
    switch self {
    case .task(let place): try place.status()
    case .host(let path): try FileStatus.of(path)
    }
  }
}

extension TaskDirectories {
  /// Whether a path is absolute and begins with none of the task's directories, as the task or the host names them.
  func isOfHost(_ path: String) -> Bool {
    path.hasPrefix("/")
      && !["/local", "/secrets", "/alloc", task, shared].contains { (path + "/").hasPrefix($0 + "/") }
  }
}
