extension Range<Int> {
  /// The first number for which `isBefore` does not hold, or the upper bound. It must hold for none after that number.
  @inlinable @inline(__always) func partitionPoint(_ isBefore: (Int) -> Bool) -> Int {
    var low = lowerBound
    var high = upperBound
    while low < high {
      let middle: Int = (low + high) / 2
      if isBefore(middle) { low = middle + 1 } else { high = middle }
    }
    return low
  }
}

extension Array {
  /// How many elements `isBefore` holds for, which must all stand before the others.
  @inlinable @inline(__always) public func partitionPoint(_ isBefore: (Element) -> Bool) -> Int {
    indices.partitionPoint { isBefore(self[$0]) }
  }

  /// The first place in an ascending list whose element is not less than `key`.
  @inlinable public func position(of key: Element) -> Int where Element: Comparable { partitionPoint { $0 < key } }
}
