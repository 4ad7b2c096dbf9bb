public import Codec

/// A record's place in the order of creation, which pages of allocations and evaluations follow.
public struct CreationKey: Comparable, Sendable {
  /// The record's `createIndex`.
  public let index: UInt64
  /// The record's id, which orders the records of one log entry.
  public let id: Identifier

  /// The key of a record.
  public init(_ index: UInt64, _ id: Identifier) { (self.index, self.id) = (index, id) }

  /// By index, then id.
  public static func < (left: CreationKey, right: CreationKey) -> Bool {
    left.index == right.index ? left.id < right.id : left.index < right.index
  }
}

/// The ids of a table's records, oldest first.
public typealias CreationOrder = OrderedTable<CreationKey, StateReader.Nothing>

extension OrderedTable {
  /// Calls `body` with the entries from `start` on, until it returns false.
  /// - Parameter start: need not be in the table; nil for the first key in that direction.
  @inlinable public func visit<Failure: Error>(
    from start: Key?, descending: Bool, _ body: (Key, Value) throws(Failure) -> Bool
  ) throws(Failure) {
    _ = try root.visit(from: start, descending: descending, body)
  }

  /// The number of keys below `key`. It adds up the sizes of leaves and reads the entries of only one.
  public func count(below key: Key) -> Int { root.count(below: key) }
}

extension OrderedTable.Node {
  /// - Parameter key: nil for all entries.
  fileprivate func count(below key: Key?) -> Int {
    switch self {
    case .leaf(let entries): return key.map { Self.position(of: $0, in: entries) } ?? entries.count
    case .inner(let children):
      let last: Int = key.map { Self.child(for: $0, in: children) } ?? children.count - 1
      return (0..<last + 1).reduce(0) { $0 + children[$1].node.count(below: $1 == last ? key : nil) }
    }
  }

  /// - Returns: false if `body` has ended the visit.
  @inlinable func visit<Failure: Error>(
    from start: Key?, descending: Bool, _ body: (Key, Value) throws(Failure) -> Bool
  ) throws(Failure) -> Bool {
    switch self {
    case .inner(let children):
      let last: Int = children.count - 1
      let first: Int = start.map { Self.child(for: $0, in: children) } ?? (descending ? last : 0)
      for at in stride(from: first, through: descending ? 0 : last, by: descending ? -1 : 1) {
        guard try children[at].node.visit(from: at == first ? start : nil, descending: descending, body) else {
          return false
        }
      }
    case .leaf(let entries):
      for step in entries.indices {
        let at: Int = descending ? entries.count - 1 - step : step
        let key: Key = entries[at].key
        if let start, descending ? start < key : key < start { continue }
        guard try body(key, entries[at].value) else { return false }
      }
    }
    return true
  }
}
