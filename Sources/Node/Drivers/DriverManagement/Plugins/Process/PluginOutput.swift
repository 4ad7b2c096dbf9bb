internal import Codec
internal import Linux
internal import Log

/// Moves what a plugin has written to a file into the agent's log, and keeps the file small.
struct PluginOutput: Sendable {
  private static let limit: Int = 256 << 10

  let path: String
  private var offset: Int64 = 0

  init(path: String) { self.path = path }

  /// Leaves out what an earlier agent has seen.
  mutating func skip() { offset = Int64(clamping: (try? FileStatus.of(path).size) ?? 0) }

  mutating func forward(to log: Logger, plugin: String) {
    do throws(SystemError) {
      let file = try FileDescriptor.open(path, [.readWrite])
      let bytes: [UInt8] = try file.read(upTo: Self.limit, at: offset)
      let count: Int = bytes.lastIndex(of: 0x0A).map { $0 + 1 } ?? 0
      offset += Int64(count)
      for line in bytes[..<count].split(separator: 0x0A).prefix(1000) {
        Self.write(Array(line), to: log, plugin: plugin)
      }
      guard try file.status().size > Self.limit else { return }
      try file.truncate(to: 0)
      offset = 0
    } catch {
      offset = 0
    }
  }

  /// Plugins in Go write JSON objects with a level; other lines are passed on as they are.
  private static func write(_ line: [UInt8], to log: Logger, plugin: String) {
    let level: String = (try? JSON.decode(JSONValue.self, from: line))?["@level"]?.stringValue ?? "info"
    let text: String = String(decoding: line.prefix(4096), as: UTF8.self)
    switch level {
    case "trace", "debug": log.debug("a plugin says", ["plugin": plugin, "line": text])
    case "warn", "error": log.warn("a plugin says", ["plugin": plugin, "line": text])
    default: log.info("a plugin says", ["plugin": plugin, "line": text])
    }
  }
}
