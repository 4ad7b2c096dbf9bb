internal import Linux
internal import Locks
internal import Workload

/// The `/etc/hosts` that the containers of a group share. They may edit it, so it is only ever appended to.
enum SharedHosts {
  /// What the tasks have written beyond this is not looked at.
  private static let maximumBytes: Int = 1 << 20
  private static let lock: Mutex<Void> = Mutex(())

  /// Adds the lines of a task's own file that are missing. Blocks.
  /// - Returns: false, with nothing changed, if the task needs a file of its own.
  static func add(_ own: String, to path: String) throws(ClientError) -> Bool {
    do throws(SystemError) {
      return try lock.withLock { _ throws(SystemError) in
        try Files.makeDirectories(Files.parent(of: path), permissions: 0o700)
        let file: FileDescriptor = try FileDescriptor.open(path, [.readWrite, .create, .append, .noFollow])
        let present: [UInt8] = try file.read(upTo: min(Int(clamping: file.status().size), maximumBytes), at: 0)
        guard let text = addition(of: own, to: String(decoding: present, as: UTF8.self)) else { return false }
        if present.isEmpty { try file.setPermissions(0o644) }
        try file.writeAll(Array(text.utf8))
        return true
      }
    } catch {
      throw ClientError(.system, "write the group's hosts file: \(error)")
    }
  }

  /// The text to append; nil if `shared` gives one of the names in it another address of the same family. Pure.
  static func addition(of own: String, to shared: String) -> String? {
    func entries(_ text: String) -> [[Substring]] {
      text.split(whereSeparator: \.isNewline).map { $0.prefix { $0 != "#" }.split(whereSeparator: \.isWhitespace) }
        .filter { $0.count > 1 }
    }
    let known: [[Substring]] = entries(shared)
    let missing: [[Substring]] = entries(own).filter { !known.contains($0) }
    let conflicts: Bool = missing.contains { entry in
      known.contains { other in
        other[0] != entry[0] && other[0].contains(":") == entry[0].contains(":")
          && other.dropFirst().contains(where: entry.dropFirst().contains)
      }
    }
    guard !conflicts else { return nil }
    let separator: String = missing.isEmpty || shared.isEmpty || shared.last?.isNewline == true ? "" : "\n"
    return separator + missing.map { "\($0[0])\t\($0.dropFirst().joined(separator: " "))\n" }.joined()
  }
}
