internal import CLinux

/// Tells whether a file, or anything that lies directly in a directory, has changed (inotify(7)).
public final class FileChanges: Sendable {
  /// IN_ALL_EVENTS without IN_ACCESS, IN_CLOSE_NOWRITE and IN_OPEN.
  private static let everyChange: UInt32 = 0xFFF & ~(0x1 | 0x10 | 0x20)

  private let descriptor: FileDescriptor

  /// Watches nothing yet.
  ///
  /// - Throws: EMFILE when this user has as many watchers as `fs.inotify.max_user_instances` allows.
  public init() throws(SystemError) {
    descriptor = FileDescriptor(
      adopting: try check(
        serai_inotify(), "inotify_init1", advice: "raise fs.inotify.max_user_instances or end what watches files"))
  }

  /// Watches for new content from now on.
  public convenience init(of file: borrowing FileDescriptor) throws(SystemError) {
    try self.init()
    // Written to, moved in, made, deleted; the file itself deleted.
    let events: UInt32 = 0x2 | 0x80 | 0x100 | 0x200 | 0x400
    // By descriptor: whoever swaps names cannot have us watch something else.
    try check(
      serai_inotify_watch(descriptor.number, "/proc/self/fd/\(file.number)", events), "inotify_add_watch",
      "fd \(file.number)")
  }

  /// Also watches this path, for changes of content, names and metadata.
  ///
  /// - Throws: ENOSPC when this user has as many watches as `fs.inotify.max_user_watches` allows.
  public func watch(_ path: ExactPath) throws(SystemError) {
    let result = path.withPath { serai_inotify_watch(descriptor.number, $0, Self.everyChange) }
    try check(result, "inotify_add_watch", path.description)
  }

  /// Returns whether there has been a change since the last call, without waiting.
  public func takeEvents() -> Bool {
    var hasEvents = false
    // EAGAIN follows the last event.
    while let events = try? descriptor.read(upTo: 4096), !events.isEmpty { hasEvents = true }
    return hasEvents
  }

  /// Blocks until there has been a change since the last call; returns after that time in any case.
  public func wait(milliseconds: Int32) {
    // Whoever waits looks at the file afterwards, whatever has woken it.
    _ = try? poll(descriptor, .readable, timeoutMilliseconds: milliseconds)
    _ = takeEvents()
  }
}
