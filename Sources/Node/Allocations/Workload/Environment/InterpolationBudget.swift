internal import Locks

/// What the values of `${…}` may add to a task's texts together. A long value that is named many times would otherwise fill
/// the agent's memory.
package final class InterpolationBudget: Sendable {
  /// Four times what the kernel takes as a program's arguments and variables.
  static let mostBytes: Int = 8 << 20

  /// Below zero once something did not fit.
  private let left: Mutex<Int>

  /// A full budget.
  package convenience init() { self.init(bytes: Self.mostBytes) }

  init(bytes: Int) { left = Mutex(bytes) }

  /// Why a text was not interpolated to its end; nil if all were.
  package var problem: String? {
    left.withLock { $0 >= 0 }
      ? nil : "the values of ${…} add up to more than \(Self.mostBytes >> 20) MiB: put long values into a file"
  }

  /// Whether `bytes` more fit. After one refusal nothing does.
  func take(_ bytes: Int) -> Bool {
    left.withLock {
      $0 = max($0 - bytes, -1)
      return $0 >= 0
    }
  }
}
