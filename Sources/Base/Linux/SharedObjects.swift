internal import CLinux

/// System V shared memory, message queues and semaphores of this process' IPC namespace. They outlive whoever made them.
public enum SharedObjects {
  /// Files below /proc/sysvipc, and in which column they have the user id of an object's maker.
  private static let kinds: [(name: String, number: Int32, maker: Int)] = [("shm", 0, 9), ("msg", 1, 9), ("sem", 2, 6)]

  /// Removes what users of ranges of ids have made. What cannot be removed is left.
  public static func remove(madeBy users: [Range<UInt64>]) {
    for kind in kinds {
      // Without System V IPC there is no such file, and nothing to remove.
      guard let text = try? Files.read("/proc/sysvipc/\(kind.name)") else { continue }
      for id in made(by: users, in: String(decoding: text, as: UTF8.self), maker: kind.maker) {
        _ = serai_ipc_remove(kind.number, id)
      }
    }
  }

  /// The objects that users of a range have made, by the text of such a file.
  static func made(by users: [Range<UInt64>], in text: String, maker: Int) -> [Int32] {
    text.split(separator: "\n").compactMap { line in
      let columns = line.split(separator: " ")
      guard columns.count > maker, let user = UInt64(columns[maker]), users.contains(where: { $0.contains(user) })
      else { return nil }
      return Int32(columns[1])
    }
  }
}
