internal import Async
public import Codec
internal import Locks
internal import Raft

/// A key and a time in its life.
public struct KeyTime: Record, Equatable {
  /// What the key is called.
  public var key: Identifier = .none
  /// Nanoseconds since 1970.
  public var time: Int64 = 0

  /// No key.
  public init() {}

  /// This key at this time.
  public init(key: Identifier, time: Int64) { (self.key, self.time) = (key, time) }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Key", &key)
    v.field(2, "Time", &time)
  }
}

/// All keys of variables that a server has.
public struct VariableKeyRing: Record, Equatable {
  /// The first encrypts, all decrypt.
  public var keys: [Blob] = []
  /// Since when the first key encrypts, in nanoseconds since 1970; 0 in files of versions that did not write it down. Of two
  /// orders the later one holds.
  public var activeSince: Int64 = 0
  /// The orders for times after `activeSince`, the earliest first. An order ends when any key is activated at or after its time.
  public var activations: [KeyTime] = []
  /// When keys were made, the earliest first. A key may be missing here.
  public var creations: [KeyTime] = []

  /// No keys.
  public init() {}

  /// These keys.
  public init(_ keys: [Blob], activeSince: Int64 = 0) { (self.keys, self.activeSince) = (keys, activeSince) }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Keys", &keys)
    // Tag 2 is taken in stored key rings.
    v.field(3, "ActiveSince", &activeSince)
    v.field(4, "Activations", &activations)
    v.field(5, "Creations", &creations)
  }

  /// Has the keys of both afterwards.
  mutating func merge(_ other: VariableKeyRing) {
    let (leading, following) = other.activeSince > activeSince ? (other.keys, keys) : (keys, other.keys)
    keys = leading + following.filter { !leading.contains($0) }
    activeSince = max(activeSince, other.activeSince)
    let since: Int64 = activeSince
    activations = Self.union(activations, other.activations).filter { $0.time > since }
    creations = Self.union(creations, other.creations)
  }

  private static func union(_ ours: [KeyTime], _ theirs: [KeyTime]) -> [KeyTime] {
    (ours + theirs.filter { !ours.contains($0) }).sorted { ($0.time, $0.key) < ($1.time, $1.key) }
  }
}

/// The file in which a server keeps the keys of variables that no operator has named, and what is made of them.
public struct VariableKeyFile: Sendable {
  /// What is there.
  public let load: @Sendable () throws -> VariableKeyRing
  /// Puts this in the place of what is there; it is on disk when it returns.
  public let save: @Sendable (VariableKeyRing) throws -> Void
  /// A new key.
  public let make: @Sendable () throws -> Blob
  /// What a key is called where it must not be seen: the same on every server, and no way back to the key.
  public let identify: @Sendable (Blob) throws -> Identifier
  /// A cipher that encrypts with the first of several keys and decrypts with any.
  public let cipher: @Sendable ([Blob]) -> VariableCipher

  /// A file of five functions, the first two of which may block.
  public init(
    load: @escaping @Sendable () throws -> VariableKeyRing, save: @escaping @Sendable (VariableKeyRing) throws -> Void,
    make: @escaping @Sendable () throws -> Blob, identify: @escaping @Sendable (Blob) throws -> Identifier,
    cipher: @escaping @Sendable ([Blob]) -> VariableCipher
  ) {
    (self.load, self.save, self.make, self.identify, self.cipher) = (load, save, make, identify, cipher)
  }
}

/// The keys of variables of a cluster whose operator has named none.
///
/// Every server keeps every key that any of them has made until an operator removes it, and encrypts with one only when a
/// majority has it on disk: who is left of the cluster can read what it knows. Nothing has to be agreed upon: two servers
/// that make a key in the same moment leave two, and both go on being kept.
final class VariableKeys: Sendable {
  private struct Contents {
    var ring: VariableKeyRing
    var cipher: VariableCipher?
    /// Members that have all of `ring` on disk.
    var holders: Set<ServerID> = []
    /// Whether a majority has.
    var isShared = false
  }

  private let file: VariableKeyFile
  private let contents: Mutex<Contents>
  /// Held while the file is written, which may take a while.
  private let writing = Mutex(())
  /// Notified when the ring has changed.
  let changes: Signal = Signal()

  /// Reads the file.
  init(_ file: VariableKeyFile) throws {
    self.file = file
    let ring = try file.load()
    contents = Mutex(Contents(ring: ring, cipher: ring.keys.isEmpty ? nil : file.cipher(ring.keys)))
  }

  var ring: VariableKeyRing { contents.withLock { $0.ring } }

  /// Decrypts what any of the keys has encrypted; nil without keys.
  var opening: VariableCipher? { contents.withLock { $0.cipher } }

  /// Encrypts; nil until a majority is known to have the key.
  var sealing: VariableCipher? { contents.withLock { $0.isShared ? $0.cipher : nil } }

  /// Makes the first key. Blocks until it is on disk.
  func makeFirst(at time: Int64) throws {
    try change { ring in
      guard ring.keys.isEmpty else { return }
      ring = try ringOfNewKey(at: time)
      ring.activeSince = time
    }
  }

  /// Makes another key, which only decrypts until it is activated. Blocks until it is on disk.
  func makeAnother(at time: Int64) throws -> Blob {
    let made: VariableKeyRing = try ringOfNewKey(at: time)
    try merge(made)
    return made.keys[0]
  }

  private func ringOfNewKey(at time: Int64) throws -> VariableKeyRing {
    let key: Blob = try file.make()
    var made: VariableKeyRing = VariableKeyRing([key])
    made.creations = [KeyTime(key: try file.identify(key), time: time)]
    return made
  }

  /// Has a key encrypt from now on, which all members must have. Blocks until that is on disk.
  func activate(_ key: Blob, at time: Int64) throws {
    // A clock that was set back is no reason for the order before to hold.
    try change { $0.merge(VariableKeyRing([key], activeSince: max(time, $0.activeSince + 1))) }
  }

  /// Orders that a key, which all members must have, encrypts from a later time on. Blocks until that is on disk.
  func schedule(_ key: Blob, for time: Int64) throws {
    var order: VariableKeyRing = VariableKeyRing()
    order.activations = [KeyTime(key: try file.identify(key), time: time)]
    try merge(order)
  }

  /// The keys that wait for their time, the earliest first. The order of a key that was removed means nothing.
  func scheduled() throws -> [(key: Blob, time: Int64)] {
    try ring.activations.compactMap { order in try key(order.key).map { ($0, order.time) } }
  }

  /// Forgets a key, unless it is the one that encrypts. Blocks until that is on disk.
  func remove(_ id: Identifier) throws {
    guard let key = try key(id) else { return }
    try change { ring in
      guard key != ring.keys.first else { return }
      ring.keys.removeAll { $0 == key }
      ring.creations.removeAll { $0.key == id }
    }
  }

  /// What the keys are called, in their order.
  func identifiers() throws -> [Identifier] { try ring.keys.map(file.identify) }

  /// The key that is called so.
  func key(_ id: Identifier) throws -> Blob? { try ring.keys.first { try file.identify($0) == id } }

  /// Encrypts and decrypts with one key alone.
  func cipher(of key: Blob) -> VariableCipher { file.cipher([key]) }

  /// Takes in what another server has. Blocks until it is on disk.
  func merge(_ other: VariableKeyRing) throws { try change { $0.merge(other) } }

  private func change(_ body: (inout VariableKeyRing) throws -> Void) throws {
    let hasChanged = try writing.withLock { _ in
      let known = ring
      var ring = known
      try body(&ring)
      guard ring != known else { return false }
      try file.save(ring)
      let cipher = file.cipher(ring.keys)
      contents.withLock { $0 = Contents(ring: ring, cipher: cipher) }
      return true
    }
    if hasChanged { changes.notify() }
  }

  /// A member has taken in this ring, which counts while it is the newest.
  func note(_ ring: VariableKeyRing, heldBy member: ServerID) {
    contents.withLock { if $0.ring == ring { $0.holders.insert(member) } }
  }

  /// Any member may have lost a key: all are to be asked again.
  func doubtHolders() { contents.withLock { $0.holders = [] } }

  /// A majority has taken in this ring. False when it is not the newest any more.
  func noteShared(_ ring: VariableKeyRing) -> Bool {
    contents.withLock { contents in
      guard contents.ring == ring else { return false }
      contents.isShared = true
      return true
    }
  }

  /// Whether a member is known to have all keys that there are.
  func isHeld(by member: ServerID) -> Bool {
    contents.withLock { $0.ring.keys.isEmpty || $0.holders.contains(member) }
  }
}
