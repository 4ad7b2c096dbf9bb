internal import Codec
internal import Model

/// Prints what several logs hold now, in the order of their lines' times.
///
/// It keeps one page of each log and has one request open, so neither memory nor connections grow with the logs' sizes.
struct LogMerge {
  private struct Source {
    var log: TaskLog
    /// The lines that are fetched and not printed, the next one last.
    var page: [LogLines] = []
    /// The frame that ended the page.
    var pageEnd: LogLines?
  }

  private static let allPagesBytes: Int = 32 << 20
  private static let largestPage: Int = 1 << 20

  private var sources: [Source]
  private let pageBytes: Int
  /// Whether the logs are followed afterwards, so that an unfinished line can wait for its end.
  private let isFollowed: Bool

  init(_ logs: [TaskLog], isFollowed: Bool) {
    sources = logs.map { Source(log: $0) }
    pageBytes = max(min(Self.allPagesBytes / max(logs.count, 1), Self.largestPage), 1)
    self.isFollowed = isFollowed
  }

  /// - Parameter failed: is told of a log that cannot be read further. The others go on unless it throws.
  /// - Returns: the logs, each of which continues after what has been printed.
  mutating func print(failed: (TaskLog.Name, any Error) throws -> Void) throws -> [TaskLog] {
    // The sources that have lines, the one with the earliest last.
    var queue: [(time: Timestamp, source: Int)] = []

    func enqueue(_ index: Int) throws {
      do { try fill(index) } catch { return try failed(sources[index].log.name, error) }
      guard let next = sources[index].page.last else { return }
      let time: Timestamp = next.time ?? .zeroValue
      let place: Int = queue.lastIndex { ($0.time, $0.source) > (time, index) }.map { $0 + 1 } ?? 0
      queue.insert((time, index), at: place)
    }

    for index in sources.indices { try enqueue(index) }
    while let index = queue.popLast()?.source {
      if let lines = sources[index].page.popLast() { sources[index].log.print(lines) }
      try enqueue(index)
    }
    return sources.map(\.log)
  }

  /// Fetches pages until the source has lines or is at its end.
  private mutating func fill(_ index: Int) throws {
    while sources[index].page.isEmpty {
      let end: LogLines? = sources[index].pageEnd
      if let end { sources[index].log.print(end) }
      if end?.remaining == 0 { return isFollowed ? () : sources[index].log.finish() }

      // What the task writes after the first page is left out, or a fast one would never be caught up with.
      var query: [String: String] = ["limit": "\(pageBytes)", "whole_lines": "\(isFollowed)"]
      query["length"] = end?.remaining.map { "\($0)" }
      var frames: [LogLines] = []
      do {
        try sources[index].log.search(query) { frames.append($0) }
      } catch is LogSearchUnsupported where !sources[index].log.isFiltered {
        // Nomad has no times, so its log comes first and whole.
        try sources[index].log.print(follow: false)
        return isFollowed ? () : sources[index].log.finish()
      }

      guard let last = frames.popLast(), last.remaining != nil else {
        throw CommandFailure("the node's answer ended early")
      }
      sources[index].pageEnd = last
      sources[index].page = frames.reversed()
    }
  }
}
