import Codec
package import State

/// Where a page of the queue begins. It carries the order of the first page, so that no job moves past it while others leave.
public struct QueueBookmark: Sendable, CustomStringConvertible {
  /// More would not fit into a header.
  static let mostScores: Int = 100

  package let job: JobKey
  /// Where the job stood; nil if it waited for a dependency.
  var rank: QueueRank?
  /// The latest seniority at the first page. A job that has got a reservation since is listed where it was.
  var epoch: Int = 0
  /// Those of the listed tenants at the first page, by `digest`.
  var scores: [UInt64: Double] = [:]

  /// Whether the pages before it have listed every job that has a queue position.
  package var isPastPositions: Bool { rank == nil }

  static func digest(ofTenant name: String) -> UInt64 { XXHash64.hash(Array(name.utf8)) >> 32 }

  /// The numbers with underscores between, the namespace and the id.
  public var description: String {
    var numbers: [UInt64] = []
    if let rank {
      numbers = [epoch, rank.level, rank.seniority].map { UInt64(clamping: $0) }
      numbers += [rank.score.bitPattern, rank.sortKey.sizePenalty.bitPattern, rank.sortKey.index]
      numbers += scores.sorted { $0.key < $1.key }.flatMap { [$0.key, $0.value.bitPattern] }
    }
    return numbers.map { String($0, radix: 36) }.joined(separator: "_") + ".\(job.namespace).\(job.id)"
  }
}

extension QueueBookmark {
  /// Reads a `description`.
  public init?(_ text: String) {
    guard let (head, rest) = text.cut(atFirst: "."), let (namespace, id) = rest.cut(atFirst: ".") else { return nil }
    job = JobKey(namespace, id)
    if head.isEmpty { return }
    let numbers: [UInt64] = head.split(separator: "_").compactMap { UInt64($0, radix: 36) }
    guard numbers.count >= 6, numbers.count % 2 == 0 else { return nil }
    epoch = Int(clamping: numbers[0])
    rank = QueueRank(
      level: Int(clamping: numbers[1]), seniority: Int(clamping: numbers[2]), score: Double(bitPattern: numbers[3]),
      sortKey: SortKey(sizePenalty: Double(bitPattern: numbers[4]), index: numbers[5], job: job))
    for at in stride(from: 6, to: numbers.count, by: 2) { scores[numbers[at]] = Double(bitPattern: numbers[at + 1]) }
  }
}
