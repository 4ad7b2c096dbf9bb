internal import Codec
internal import Glibc
internal import Locks
internal import Model

/// Prints one log of a task line by line. Each request continues where the last one ended.
struct TaskLog: Sendable {
  struct Name: Hashable, Sendable, CustomStringConvertible {
    var allocation: Identifier
    var namespace: String
    var task: String
    var kind: String

    var description: String { "\(kind) of task \"\(task)\" in allocation \(allocation.short)" }

    var gapWarning: String {
      "\(self): skipped lines that were rotated away before they were read; `logs { max_files }` keeps more"
    }
  }

  /// Keeps the lines of different logs apart.
  private static let output: Mutex<Void> = Mutex(())
  /// Output without line ends is printed in lines of about this size.
  private static let longestLine: Int = 1 << 20

  let name: Name
  private let invocation: Invocation
  private let prefix: [UInt8]
  private let filter: LogFilter
  /// How many of the existing lines to print; nil for all, and once they are printed.
  private var tail: Int?
  /// The file's number and the offset in it up to which the log has been read.
  private var place: (file: Int64, offset: Int64)?
  private var partialLine: [UInt8] = []

  init(_ name: Name, tail: Int?, filter: LogFilter, _ invocation: Invocation) {
    self.filter = filter
    (self.name, self.tail, self.invocation) = (name, tail, invocation)
    let terminal: Terminal = invocation.terminal
    let label: Printed = "[\(invocation.shown(name.allocation)) \(name.task)]"
    prefix = invocation.has("no-prefix") ? [] : Array((terminal.cyan(label) + " ").text.utf8)
  }

  var isFiltered: Bool { !filter.isEmpty }

  /// Asks the node for the lines after those that have been printed.
  func search(_ more: [String: String], each: (LogLines) -> Void) throws {
    var query: [String: String] = filter.query.merging(more) { $1 }
    query["tail"] = tail.map { "\(min($0, Int(Int32.max)))" }
    query["file"] = place.map { "\($0.file)" }
    query["offset"] = place.map { "\($0.offset)" }
    try invocation.client.search(name, query, each: each)
  }

  /// Prints a frame of `search`.
  mutating func print(_ lines: LogLines) {
    if lines.isGap { reportGap() }
    write(lines.data.bytes)
    tail = nil
    if let file = Self.number(ofFile: lines.file) { place = (file, lines.end) }
  }

  /// Prints what is new; with `follow`, until the task has ended.
  /// - Parameter mayGrow: a later call follows, so a line that is being written is not searched yet.
  mutating func print(follow: Bool, mayGrow: Bool = false) throws {
    if isFiltered {
      let before: TaskLog = self
      return try before.search(["follow": "\(follow)", "whole_lines": "\(mayGrow && !follow)"]) { print($0) }
    }

    if let count = tail {
      var end: (file: Int64, offset: Int64)?
      let lines: [UInt8] = try lastLines(count: max(count, 1)) { offset in
        var bytes: [UInt8] = []
        try Self.read(name, ["origin": "end", "offset": "\(offset)"], invocation.client) { file, frame in
          bytes += frame.data.bytes
          end = (file, frame.offset &+ Int64(frame.data.bytes.count))
        }
        return bytes
      }
      (tail, place) = (nil, end)
      if count > 0 { write(lines) }
      if !follow { return }
    }
    var query: [String: String] = ["follow": "\(follow)"]
    if let place { (query["file"], query["offset"]) = ("\(place.file)", "\(place.offset)") }
    try Self.read(name, query, invocation.client) { file, frame in
      let end: (file: Int64, offset: Int64) = (file, frame.offset &+ Int64(frame.data.bytes.count))
      // Nomad ignores `file`, and may send again what has been printed.
      if let place, end <= place { return }
      if !frame.fileEvent.isEmpty { reportGap() }
      let new: Int64 = place.map { $0.file == file ? end.offset &- $0.offset : .max } ?? .max
      write(Array(frame.data.bytes.suffix(Int(clamping: max(new, 0)))))
      place = end
    }
  }

  /// Prints a last line that has no line end.
  mutating func finish() {
    if !partialLine.isEmpty { write([0x0A]) }
  }

  private mutating func reportGap() {
    finish()
    Self.output.withLock { [invocation, name] _ in invocation.terminal.printError(name.gapWarning) }
  }

  private mutating func write(_ bytes: [UInt8]) {
    partialLine += bytes
    if partialLine.count >= Self.longestLine, !bytes.contains(0x0A) { partialLine.append(0x0A) }
    guard let last = partialLine.lastIndex(of: 0x0A) else { return }
    var text: [UInt8] = []
    for line in partialLine[..<last].split(separator: 0x0A, omittingEmptySubsequences: false) {
      text += prefix
      text += line
      text.append(0x0A)
    }
    partialLine.removeFirst(last + 1)
    let (terminal, descriptor) = (invocation.terminal, name.kind == "stderr" ? STDERR_FILENO : STDOUT_FILENO)
    Self.output.withLock { _ in terminal.write(bytes: text, to: descriptor) }
  }

  private static func number(ofFile name: String) -> Int64? { name.split(separator: ".").last.flatMap { Int64($0) } }

  /// - Parameter each: gets every frame that has data, with the number of its file.
  private static func read(
    _ name: Name, _ query: [String: String], _ client: APIClient, each: (Int64, StreamFrame) -> Void
  ) throws {
    var frames = ObjectSplitter()
    let query: [String: String] = query.merging(["task": name.task, "type": name.kind]) { $1 }
    try client.stream("/v1/client/fs/logs/\(name.allocation)", query, namespace: name.namespace) { chunk in
      for text in frames.add(chunk) {
        guard let frame = try? JSON.decode(StreamFrame.self, from: text), !frame.data.bytes.isEmpty,
          let file = number(ofFile: frame.file)
        else { continue }
        each(file, frame)
      }
    }
  }
}

/// Separates JSON objects that follow each other in a stream and hold no further objects.
struct ObjectSplitter {
  private var object: [UInt8] = []
  private var isInString: Bool = false
  private var isEscaped: Bool = false

  /// The objects that `chunk` completes.
  mutating func add(_ chunk: [UInt8]) -> [[UInt8]] {
    var objects: [[UInt8]] = []
    var start: Int = 0
    for (index, byte) in chunk.enumerated() {
      if isEscaped {
        isEscaped = false
      } else if byte == UInt8(ascii: "\\") {
        isEscaped = true
      } else if byte == UInt8(ascii: "\"") {
        isInString.toggle()
      } else if byte == UInt8(ascii: "}"), !isInString {
        objects.append(object + chunk[start...index])
        (object, start) = ([], index + 1)
      }
    }
    object += chunk[start...]
    return objects
  }
}
