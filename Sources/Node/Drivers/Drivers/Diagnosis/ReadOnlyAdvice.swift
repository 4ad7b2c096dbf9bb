internal import Async
internal import Linux

/// Tells a task that has failed on a read-only directory of `writable_dirs`. Only its last output shows that.
enum ReadOnlyAdvice {
  /// Where a handle keeps the path of its logs, without the stream and the index.
  static let logsKey: String = "logs"
  static let text: String =
    "The task has met a read-only file system: to write in a directory of the host, name it in writable_dirs of the config block"

  /// Go writes the first letter of EROFS in lower case.
  private static let sign: [UInt8] = Array("ead-only file system".utf8)
  private static let tailBytes: Int = 4096

  static func applies(to handle: TaskHandle) async -> Bool {
    guard let logs = handle.state[logsKey] else { return false }
    return await BlockingPool.shared.run {
      ["stderr", "stdout"].contains { (try? tail(of: "\(logs).\($0)"))?.firstRange(of: sign) != nil }
    }
  }

  /// The end of a stream's newest file. A task may have put anything into that directory. Blocks.
  private static func tail(of stream: String) throws(SystemError) -> [UInt8] {
    let directory = try FileDescriptor.open(Files.parent(of: stream), [.readOnly, .directory, .noFollow])
    let prefix = "\(stream.pathSegments.last ?? "")."
    let indexes = try directory.entries().compactMap {
      $0.name.hasPrefix(prefix) ? Int($0.name.dropFirst(prefix.count)) : nil
    }
    guard let newest = indexes.max() else { return [] }

    let file = try directory.open(beneath: "\(prefix)\(newest)", [.readOnly, .nonBlocking, .noControllingTerminal])
    let status = try file.status()
    guard status.kind == .regular else { return [] }
    return try file.read(upTo: tailBytes, at: max(0, Int64(clamping: status.size) - Int64(tailBytes)))
  }
}
