internal import CLinux

/// Tells whether a file, or anything that lies directly in a directory, has changed (inotify(7)).
public final class FileChanges: Sendable {
  private let descriptor: FileDescriptor

  /// From now on.
  ///
  /// - Throws: EMFILE when this user has as many watchers as `fs.inotify.max_user_instances` allows.
  public init(of file: borrowing FileDescriptor) throws(SystemError) {
    descriptor = FileDescriptor(
      adopting: try check(
        serai_inotify(), "inotify_init1", advice: "raise fs.inotify.max_user_instances or end what watches files"))
    // Written to, moved in, made, deleted; the file itself deleted.
    let events: UInt32 = 0x2 | 0x80 | 0x100 | 0x200 | 0x400
    // By descriptor: whoever swaps names cannot have us watch something else.
    try check(
      serai_inotify_watch(descriptor.number, "/proc/self/fd/\(file.number)", events), "inotify_add_watch",
      "fd \(file.number)")
  }

  /// Blocks until there has been a change since the last call; returns after that time in any case.
  public func wait(milliseconds: Int32) {
    // Whoever waits looks at the file afterwards, whatever has woken it.
    _ = try? poll(descriptor, .readable, timeoutMilliseconds: milliseconds)
    while let events = try? descriptor.read(upTo: 4096), !events.isEmpty {}
  }
}
