/// A sorted map whose copies cost nothing: the tables of the replicated state.
///
/// A B+ tree of value types. Copying the table is copying a reference; after that, a change copies the nodes on its path
/// (some 10 references a level) and leaves every other copy as it was. So a reader that took a copy can walk it on another
/// thread, for as long as it likes, while the state's one writer goes on, and neither waits for the other. Where no copy is
/// held, changes happen in place.
///
/// The server publishes a copy after every turn, so writes copy paths all the time: a node is one array, for one allocation
/// and one reference in the node above it, and holds few enough entries that copying it is cheap. Nodes of 96 are no quicker
/// to search either.
///
/// Iteration is in key order, which pages of a list, prefix lookups and everything deterministic need; nothing in the
/// state iterates over a `Dictionary`. Only `<` of the key is used, so a key's order also is its identity.
public struct OrderedTable<Key: Comparable & Sendable, Value: Sendable>: Sendable {
  /// Entries in a leaf and children of an inner node, at most. The entries of a set of identifiers hold no references and are
  /// copied in one piece: there, more entries in a leaf cost less than more leaves.
  @inlinable static var leafCapacity: Int { MemoryLayout<Value>.size == 0 ? 96 : 12 }
  @inlinable static var innerCapacity: Int { 16 }

  @usableFromInline struct Entry: Sendable {
    @usableFromInline var key: Key
    @usableFromInline var value: Value

    @inlinable init(key: Key, value: Value) { (self.key, self.value) = (key, value) }
  }

  @usableFromInline struct Child: Sendable {
    /// Not above any key of the node and above every key of the one before. The first child's is not looked at: keys below
    /// it are in that child, too.
    @usableFromInline var key: Key
    @usableFromInline var node: Node

    @inlinable init(key: Key, node: Node) { (self.key, self.node) = (key, node) }
  }

  @usableFromInline enum Node: Sendable {
    case leaf([Entry])
    case inner([Child])

    /// Recursive and not a loop: a loop would hold a copy of each node on the way, and pay for its references.
    @inlinable func value(of key: Key) -> Value? {
      switch self {
      case .inner(let children): return children[Self.child(for: key, in: children)].node.value(of: key)
      case .leaf(let entries):
        let at = Self.position(of: key, in: entries)
        return at < entries.count && !(key < entries[at].key) ? entries[at].value : nil
      }
    }

    /// The number of entries whose key is below `key`. Through a pointer, the keys are compared without a copy of each entry.
    @inlinable static func position(of key: Key, in entries: [Entry]) -> Int {
      entries.withUnsafeBufferPointer { entries in
        (0..<entries.count).partitionPoint { entries[$0].key < key }
      }
    }

    /// The child that has `key`, or would have it.
    @inlinable static func child(for key: Key, in children: [Child]) -> Int {
      children.withUnsafeBufferPointer { children in
        (1..<children.count).partitionPoint { !(key < children[$0].key) } - 1
      }
    }
  }

  @usableFromInline var root = Node.leaf([])
  @usableFromInline var entryCount: Int = 0

  /// An empty table.
  public init() {}

  /// The number of entries.
  @inlinable public var count: Int { entryCount }

  /// Whether there are no entries.
  @inlinable public var isEmpty: Bool { count == 0 }

  /// The entry with the lowest key.
  @inlinable public var lowest: (key: Key, value: Value)? { isEmpty ? nil : first { _ in true } }

  /// The value of a key.
  @inlinable public subscript(key: Key) -> Value? {
    root.value(of: key)
  }

  /// A table with these entries, whose keys must be ascending and different: built as a whole, with room to grow in every
  /// node.
  init(ascending keys: [Key], value: Value) {
    self.init()
    entryCount = keys.count
    if keys.isEmpty { return }
    var nodes = Self.pieces(of: keys, atMost: Self.leafCapacity * 3 / 4).map { part in
      Child(key: part[part.startIndex], node: .leaf(part.map { Entry(key: $0, value: value) }))
    }
    while nodes.count > 1 {
      nodes = Self.pieces(of: nodes, atMost: Self.innerCapacity * 3 / 4).map { part in
        Child(key: part[part.startIndex].key, node: .inner(Array(part)))
      }
    }
    root = nodes[0].node
  }

  private static func pieces<Element>(of all: [Element], atMost count: Int) -> [ArraySlice<Element>] {
    stride(from: 0, to: all.count, by: count).map { all[$0..<Swift.min($0 + count, all.count)] }
  }

  /// Adds keys with one value; they must be ascending and different.
  mutating func insert(ascending keys: [Key], value: Value) {
    if isEmpty {
      self = OrderedTable(ascending: keys, value: value)
    } else {
      for key in keys { set(key, value) }
    }
  }

  // MARK: Changing

  /// Sets the value of a key and returns the one it replaces.
  @discardableResult
  @inlinable public mutating func set(_ key: Key, _ value: Value) -> Value? {
    let old = root.set(key, value)
    if old == nil {
      entryCount += 1
      if let right = root.splitIfFull() { root = .inner([Child(key: right.key, node: root), right]) }
    }
    return old
  }

  /// Removes a key and returns its value.
  @discardableResult
  @inlinable public mutating func remove(_ key: Key) -> Value? {
    guard let old = root.remove(key) else { return nil }
    entryCount -= 1
    if case .inner(let children) = root, children.count == 1 { root = children[0].node }
    return old
  }

  /// Changes a value in place, beginning with `initial` where there is none, and removes it when `body` returns false.
  mutating func modify(_ key: Key, initial: @autoclosure () -> Value, _ body: (inout Value) -> Bool) {
    switch root.modify(key, body) {
    case .absent:
      var value = initial()
      if body(&value) { set(key, value) }
    case .kept: break
    case .emptied: remove(key)
    }
  }
}

// Each of these takes the array out of the node while it changes it: with a second reference to it, it would be copied.
extension OrderedTable.Node {
  enum Modified { case absent, kept, emptied }

  @inlinable mutating func set(_ key: Key, _ value: Value) -> Value? {
    switch self {
    case .inner(var children):
      self = .leaf([])
      defer { self = .inner(children) }
      let at = Self.child(for: key, in: children)
      let old = children[at].node.set(key, value)
      if old == nil, let right = children[at].node.splitIfFull() { children.insert(right, at: at + 1) }
      return old
    case .leaf(var entries):
      self = .leaf([])
      defer { self = .leaf(entries) }
      let at = Self.position(of: key, in: entries)
      if at < entries.count, !(key < entries[at].key) {
        let old = entries[at].value
        entries[at].value = value
        return old
      }
      entries.insert(OrderedTable.Entry(key: key, value: value), at: at)
      return nil
    }
  }

  @inlinable mutating func remove(_ key: Key) -> Value? {
    switch self {
    case .inner(var children):
      self = .leaf([])
      defer { self = .inner(children) }
      let at = Self.child(for: key, in: children)
      guard let old = children[at].node.remove(key) else { return nil }
      Self.mergeIfSmall(&children, at)
      return old
    case .leaf(var entries):
      let at = Self.position(of: key, in: entries)
      guard at < entries.count, !(key < entries[at].key) else { return nil }
      self = .leaf([])
      defer { self = .leaf(entries) }
      return entries.remove(at: at).value
    }
  }

  mutating func modify(_ key: Key, _ body: (inout Value) -> Bool) -> Modified {
    switch self {
    case .inner(var children):
      self = .leaf([])
      defer { self = .inner(children) }
      return children[Self.child(for: key, in: children)].node.modify(key, body)
    case .leaf(var entries):
      let at = Self.position(of: key, in: entries)
      guard at < entries.count, !(key < entries[at].key) else { return .absent }
      self = .leaf([])
      defer { self = .leaf(entries) }
      return body(&entries[at].value) ? .kept : .emptied
    }
  }

  /// The upper half with its lowest key, when the node holds more than it may.
  @inlinable mutating func splitIfFull() -> OrderedTable.Child? {
    switch self {
    case .leaf(let entries):
      guard entries.count > OrderedTable.leafCapacity else { return nil }
      let middle = entries.count / 2
      self = .leaf(Array(entries[..<middle]))
      return OrderedTable.Child(key: entries[middle].key, node: .leaf(Array(entries[middle...])))
    case .inner(let children):
      guard children.count > OrderedTable.innerCapacity else { return nil }
      let middle = children.count / 2
      self = .inner(Array(children[..<middle]))
      return OrderedTable.Child(key: children[middle].key, node: .inner(Array(children[middle...])))
    }
  }

  /// How much of the node is used, and how much there may be.
  @inlinable var filling: (size: Int, capacity: Int) {
    switch self {
    case .leaf(let entries): (entries.count, OrderedTable.leafCapacity)
    case .inner(let children): (children.count, OrderedTable.innerCapacity)
    }
  }

  /// Joins child `at` with a neighbour when both together leave room to grow.
  @inlinable static func mergeIfSmall(_ children: inout [OrderedTable.Child], _ at: Int) {
    let (size, capacity) = children[at].node.filling
    guard size < capacity / 4, children.count > 1 else { return }
    let left = at > 0 ? at - 1 : at
    guard children[left].node.filling.size + children[left + 1].node.filling.size <= capacity * 3 / 4 else { return }
    let right = children.remove(at: left + 1)
    switch (children[left].node, right.node) {
    case (.leaf(let lower), .leaf(let upper)): children[left].node = .leaf(lower + upper)
    case (.inner(let lower), .inner(var upper)):
      // The first child's own key was not kept up to date; the one above it was.
      upper[0].key = right.key
      children[left].node = .inner(lower + upper)
    default: preconditionFailure("a leaf beside an inner node")
    }
  }
}

extension OrderedTable: Sequence {
  /// Walks entries in key order.
  public struct Iterator: IteratorProtocol, Sendable {
    /// The inner nodes above the current leaf, each with its next child.
    @usableFromInline var path: [(children: [Child], next: Int)] = []
    @usableFromInline var leaf: [Entry] = []
    @usableFromInline var at = 0

    @inlinable init(_ root: Node, from key: Key?) {
      descend(root, key)
      if let key { at = Node.position(of: key, in: leaf) }
    }

    /// Goes to the first leaf of a node, or to the one that has `key`.
    @inlinable mutating func descend(_ top: Node, _ key: Key?) {
      var node = top
      while case .inner(let children) = node {
        let child = key.map { Node.child(for: $0, in: children) } ?? 0
        path.append((children, child + 1))
        node = children[child].node
      }
      if case .leaf(let entries) = node { leaf = entries }
      at = 0
    }

    /// The next entry.
    @inlinable public mutating func next() -> (key: Key, value: Value)? {
      while at == leaf.count {
        guard let (children, next) = path.popLast() else { return nil }
        if next == children.count { continue }
        path.append((children, next + 1))
        descend(children[next].node, nil)
      }
      defer { at += 1 }
      return (leaf[at].key, leaf[at].value)
    }
  }

  /// All entries, by key.
  @inlinable public func makeIterator() -> Iterator { Iterator(root, from: nil) }

  /// The entries whose key is not below `key`, by key.
  @inlinable public func from(_ key: Key) -> IteratorSequence<Iterator> { IteratorSequence(Iterator(root, from: key)) }

  /// As `count`, so that `map` and friends reserve room at once.
  @inlinable public var underestimatedCount: Int { count }
}
