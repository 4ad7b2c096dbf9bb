internal import Glibc

/// Remembers what was made of the previous series' labels.
///
/// The series of one object follow each other and have the same labels: ten for a job's group, more for a task. Copying or
/// formatting the labels is most of what a series costs, so that is done once for each such run.
public struct LastLabels<Value> {
  @usableFromInline var last: (labels: MetricLabels, value: Value)?

  /// One that has seen no series.
  @inlinable public init() { last = nil }

  /// What `make` returns for these labels. It is not called if the previous series had the same.
  @inlinable public mutating func value(for labels: MetricLabels, orMake make: (MetricLabels) -> Value) -> Value {
    if let last, haveSameBytes(last.labels, labels) { return last.value }

    let value: Value = make(labels)
    last = (labels, value)
    return value
  }
}

/// Two job ids may differ only in their Unicode normalization, which `==` ignores.
@usableFromInline func haveSameBytes(_ first: MetricLabels, _ second: MetricLabels) -> Bool {
  first == second && first.values.elementsEqual(second.values, by: haveSameBytes)
}

private func haveSameBytes(_ first: String, _ second: String) -> Bool {
  var first: String = first
  var second: String = second
  return first.withUTF8 { left in
    second.withUTF8 { right in
      guard left.count == right.count else { return false }
      guard let start = left.baseAddress, let other = right.baseAddress else { return true }
      return memcmp(start, other, left.count) == 0
    }
  }
}
