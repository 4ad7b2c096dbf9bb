extension Array {
  /// How many elements `isBefore` holds for, which must all stand before the others.
  @inlinable @inline(__always) public func partitionPoint(_ isBefore: (Element) -> Bool) -> Int {
    var (low, high): (Int, Int) = (0, count)
    while low < high {
      let middle: Int = (low + high) / 2
      if isBefore(self[middle]) { low = middle + 1 } else { high = middle }
    }
    return low
  }

  /// The first place in an ascending list whose element is not less than `key`.
  @inlinable public func position(of key: Element) -> Int where Element: Comparable { partitionPoint { $0 < key } }
}
