/// Some of the tables. A number, as every entry of the log has one.
public struct TableSet: Hashable, Sendable, Sequence, ExpressibleByArrayLiteral {
  private var bits: UInt64 = 0

  /// These tables.
  public init(arrayLiteral tables: Table...) { for table in tables { insert(table) } }

  /// Adds a table.
  public mutating func insert(_ table: Table) { bits |= 1 << UInt64(table.rawValue) }

  /// Adds those of another set.
  public mutating func formUnion(_ other: TableSet) { bits |= other.bits }

  /// In the order of their numbers.
  public struct Iterator: IteratorProtocol, Sendable {
    fileprivate var left: UInt64

    /// The next table.
    public mutating func next() -> Table? {
      while left != 0 {
        let lowest = left.trailingZeroBitCount
        left &= left - 1
        if let table = Table(rawValue: UInt8(lowest)) { return table }
      }
      return nil
    }
  }

  /// Walks the tables.
  public func makeIterator() -> Iterator { Iterator(left: bits) }
}
