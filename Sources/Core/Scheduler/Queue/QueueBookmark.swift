import Codec
import State

/// Where a page of the queue begins. It holds when its job, or those before it, have left.
public struct QueueBookmark: Sendable, CustomStringConvertible {
  let job: JobKey
  /// Where the job stood; nil if it waited for a dependency.
  let rank: QueueRank?
  /// The queue's counter at the first page. A job that has come to hold room since is listed where it was, or it would be missed.
  let epoch: Int

  /// The numbers with underscores between, the namespace and the id.
  public var description: String {
    let numbers: [UInt64] =
      rank.map {
        [
          UInt64(clamping: $0.priority), UInt64(clamping: $0.heldSince), $0.score.bitPattern,
          $0.turn.handicap.bitPattern, $0.turn.index, UInt64(clamping: epoch),
        ]
      } ?? []
    return numbers.map { String($0, radix: 36) }.joined(separator: "_") + ".\(job.namespace).\(job.id)"
  }
}

extension QueueBookmark {
  /// Reads a `description`.
  public init?(_ text: String) {
    guard let (head, rest) = text.cut(atFirst: "."), let (namespace, id) = rest.cut(atFirst: ".") else { return nil }
    let numbers: [UInt64] = head.split(separator: "_").compactMap { UInt64($0, radix: 36) }
    guard head.isEmpty || numbers.count == 6 else { return nil }
    (job, epoch) = (JobKey(namespace, id), Int(clamping: numbers.last ?? 0))
    rank =
      head.isEmpty
      ? nil
      : QueueRank(
        priority: Int(clamping: numbers[0]), heldSince: Int(clamping: numbers[1]),
        score: Double(bitPattern: numbers[2]),
        turn: QueueLine.Turn(handicap: Double(bitPattern: numbers[3]), index: numbers[4], job: job), line: 0)
  }
}
