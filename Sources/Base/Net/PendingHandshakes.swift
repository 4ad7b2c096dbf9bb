/// The accepted connections of a listener whose peers have not finished their handshake, bounded in number and in bytes.
///
/// A newcomer is never turned away, since stalled connections could then lock everybody out. Room is made at the cost of the
/// address with the most of them, or of the handshake with the most bytes. The owner closes what it is told to, and keeps the
/// deadlines.
public struct PendingHandshakes<Connection: Hashable> {
  private struct Entry {
    let host: String
    let serial: UInt64
    var bytes: Int = 0
  }

  /// What one peer may send before its handshake is over. A long certificate chain takes a quarter of it.
  public static var bytesEach: Int { 64 << 10 }

  private let capacity: Int
  private let budget: Int
  private var entries: [Connection: Entry] = [:]
  /// Serial numbers, the oldest first. Unlike generic values they are searched quickly.
  private var byHost: [String: [UInt64]] = [:]
  private var bySerial: [UInt64: Connection] = [:]
  private var bytes: Int = 0
  private var lastSerial: UInt64 = 0

  /// - Parameter capacity: how many there may be. Together they may have received 8 KiB for each.
  public init(capacity: Int) {
    self.capacity = max(1, capacity)
    budget = max(Self.bytesEach, self.capacity * (8 << 10))
  }

  /// How many there are.
  public var count: Int { entries.count }

  /// Adds a connection.
  /// - Returns: another one, which must be closed to make room.
  public mutating func begin(_ connection: Connection, from host: String) -> Connection? {
    let evicted: Connection? = entries.count < capacity ? nil : evict()
    lastSerial &+= 1
    entries[connection] = Entry(host: host, serial: lastSerial)
    byHost[host, default: []].append(lastSerial)
    bySerial[lastSerial] = connection
    return evicted
  }

  /// Counts bytes that have not finished the handshake.
  /// - Returns: the connections that must be closed, perhaps this one.
  public mutating func received(_ count: Int, on connection: Connection) -> [Connection] {
    guard let before = entries[connection]?.bytes else { return [] }
    guard count <= Self.bytesEach - before else {
      end(connection)
      return [connection]
    }
    entries[connection]?.bytes = before + count
    bytes += count
    var evicted: [Connection] = []
    while bytes > budget,
      let largest = entries.max(by: { ($0.value.bytes, $1.value.serial) < ($1.value.bytes, $0.value.serial) })?.key
    {
      end(largest)
      evicted.append(largest)
    }
    return evicted
  }

  /// Takes out the oldest connection of an address, by default of the one that has the most. It must be closed.
  public mutating func evict(from host: String? = nil) -> Connection? {
    let queue: [UInt64]? =
      if let host { byHost[host] } else { byHost.values.max { ($0.count, $1[0]) < ($1.count, $0[0]) } }
    guard let oldest = queue?.first.flatMap({ bySerial[$0] }) else { return nil }
    end(oldest)
    return oldest
  }

  /// The handshake is over, or the connection is closed. Does nothing for one that is not here.
  public mutating func end(_ connection: Connection) {
    guard let entry = entries.removeValue(forKey: connection) else { return }
    bytes -= entry.bytes
    bySerial[entry.serial] = nil
    if let place = byHost[entry.host]?.firstIndex(of: entry.serial) { byHost[entry.host]?.remove(at: place) }
    if byHost[entry.host]?.isEmpty == true { byHost[entry.host] = nil }
  }
}

extension PendingHandshakes: Sendable where Connection: Sendable {}
