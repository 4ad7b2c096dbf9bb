internal import Async
internal import Codec
internal import Linux
internal import Locks

/// The threads that write long answers.
///
/// A writer cannot pause in the middle of a record, so it waits for its reader on a thread. Their number bounds the memory of all long
/// answers together. Further ones wait their turn, and readers that have stalled give way to them.
final class AnswerThreads: Sendable {
  /// There are more of them than one address may have connections by default.
  static let shared: AnswerThreads = AnswerThreads(count: 128, patience: .seconds(5))
  /// A reader that takes longer for one piece loses its answer, even if nobody waits.
  private static let longestStall: Nanoseconds = .seconds(120)

  private let count: Int
  private let patience: Nanoseconds
  private let pool: BlockingPool
  /// The answers that have a thread or wait for one.
  private let answers: Atomic<Int> = Atomic(0)

  /// - Parameter patience: how long a reader may take for one piece while other answers wait.
  init(count: Int, patience: Nanoseconds) {
    self.count = count
    self.patience = patience
    pool = BlockingPool(named: "long-answer", threads: count)
  }

  func submit(_ write: @escaping @Sendable () -> Void) {
    answers.add(1, ordering: .relaxed)
    pool.submit { [self] in
      write()
      answers.subtract(1, ordering: .relaxed)
    }
  }

  /// Blocks until a reader signals that it has taken a piece.
  /// - Returns: false if its answer is to be given up.
  func waitForReader(_ credit: Semaphore) -> Bool {
    let end: Int64 = Linux.Clock.monotonicNanoseconds + Self.longestStall.count
    while !credit.wait(until: Linux.Clock.monotonicNanoseconds + patience.count) {
      let othersWait: Bool = answers.load(ordering: .relaxed) > count
      if othersWait || Linux.Clock.monotonicNanoseconds >= end { return false }
    }
    return true
  }
}
