public import Codec
public import Model

/// A variable as the state keeps it: what is in it only encrypted.
public struct StoredVariable: Record {
  /// Namespace that the variable lives in.
  public internal(set) var namespace = ""
  /// Path, unique within the namespace.
  public internal(set) var path = ""
  /// The items, encrypted: nonce, ciphertext and tag of AES-256-GCM.
  public internal(set) var sealed = Blob()
  /// Nanoseconds since 1970 of the first write.
  public internal(set) var createTime: Int64 = 0
  /// Nanoseconds since 1970 of the last write.
  public internal(set) var modifyTime: Int64 = 0
  /// Log index at which it was created.
  public internal(set) var createIndex: UInt64 = 0
  /// Log index of its last change.
  public internal(set) var modifyIndex: UInt64 = 0
  /// The last lock, also one that was lost; nil after a release.
  @Indirect public internal(set) var lock: StoredLock?
  /// The versions before this one, newest first.
  public internal(set) var earlier: [VariableVersion] = []

  /// More than one, because a rollout begins some time after a write, and jobs may be at different versions.
  public static let keptVersions: Int = 3

  /// The newest versions, and the newest that have worked: bad values must not push out the last good one.
  static func kept(of versions: [VariableVersion]) -> [VariableVersion] {
    let newest: [VariableVersion] = Array(versions.prefix(keptVersions))
    let older: [VariableVersion] = versions.dropFirst(keptVersions).filter(\.hasWorked)
    return newest + older.prefix(keptVersions - newest.count(where: \.hasWorked))
  }

  /// All fields zero.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "Path", &path)
    v.field(3, "Sealed", &sealed)
    v.field(4, "CreateTime", &createTime)
    v.field(5, "ModifyTime", &modifyTime)
    v.field(6, "CreateIndex", &createIndex)
    v.field(7, "ModifyIndex", &modifyIndex)
    v.field(8, "Lock", &_lock)
    v.field(9, "Earlier", &earlier, .omitEmpty)
  }

  /// The variable as it was at one of its earlier versions.
  public func at(_ version: VariableVersion) -> StoredVariable {
    var old: StoredVariable = self
    old.sealed = version.sealed
    old.modifyTime = version.modifyTime
    old.modifyIndex = version.modifyIndex
    old.lock = nil
    old.earlier = []
    return old
  }

  /// What lists show.
  public var metadata: VariableMetadata {
    var metadata = VariableMetadata()
    metadata.namespace = namespace
    metadata.path = path
    metadata.createTime = createTime
    metadata.modifyTime = modifyTime
    metadata.createIndex = createIndex
    metadata.modifyIndex = modifyIndex
    return metadata
  }
}

/// What a variable held before it was overwritten.
public struct VariableVersion: Record {
  /// The items, encrypted as the variable's own are.
  public var sealed: Blob = .init()
  /// Nanoseconds since 1970 of its write.
  public internal(set) var modifyTime: Int64 = 0
  /// Log index of its write.
  public internal(set) var modifyIndex: UInt64 = 0
  /// An allocation was running with it when a rollout of a later version began.
  var hasWorked: Bool = false

  /// All fields zero.
  public init() {}

  init(of variable: StoredVariable) {
    sealed = variable.sealed
    modifyTime = variable.modifyTime
    modifyIndex = variable.modifyIndex
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Sealed", &sealed)
    v.field(2, "ModifyTime", &modifyTime)
    v.field(3, "ModifyIndex", &modifyIndex)
    v.field(4, "HasWorked", &hasWorked, .omitEmpty)
  }
}

/// A lock on a variable. Whether it is held follows from the time: nobody has to end it.
public struct StoredLock: Record {
  /// Its holder's.
  public internal(set) var id: Identifier = .none
  /// How long it holds without being renewed.
  public internal(set) var ttl: Nanoseconds = .zero
  /// How long nobody gets it after it was lost.
  public internal(set) var delay: Nanoseconds = .zero
  /// When it was acquired or last renewed.
  public internal(set) var renewed = Timestamp(nanoseconds: 0)

  /// All fields zero.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "TTL", &ttl)
    v.field(3, "Delay", &delay)
    v.field(4, "Renewed", &renewed)
  }

  /// What the API shows of it; nil if it is not held at `time`.
  /// - Parameter withID: whoever has the id can act as the holder.
  public func shown(at time: Timestamp, withID: Bool) -> VariableLock? {
    guard isHeld(at: time) else { return nil }
    var lock: VariableLock = VariableLock()
    (lock.id, lock.ttl, lock.lockDelay) = (withID ? id.description : "", "\(ttl)", "\(delay)")
    return lock
  }

  /// Whether its holder still has it.
  public func isHeld(at time: Timestamp) -> Bool { time < renewed + ttl }
  /// Whether nobody else may have it: it is held, or was lost a moment ago.
  public func isClosed(at time: Timestamp) -> Bool { time < renewed + ttl + delay }
}

/// What identifies a variable: its namespace and its path. Ordered by namespace, then path.
public struct VariableKey: Hashable, Sendable, Comparable, CustomStringConvertible {
  /// The namespace's name.
  public let namespace: String
  /// Segments with slashes between them.
  public let path: String

  /// A key.
  public init(_ namespace: String, _ path: String) {
    self.namespace = namespace
    self.path = path
  }

  /// `path@namespace`.
  public var description: String { "\(path)@\(namespace)" }

  /// By UTF-8 bytes.
  public static func < (left: VariableKey, right: VariableKey) -> Bool {
    precedes((left.namespace, left.path), (right.namespace, right.path))
  }
}
