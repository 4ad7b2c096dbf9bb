public import Net

/// What may leave a network namespace, and the nftables rules that say so.
///
/// A connection gets the mark of the entry that allows it, and goes on while that mark is live. So only its first packet is looked
/// up, it outlasts the DNS answer that opened it, and it ends with its entry. Destinations are in one hash map for each prefix
/// length, so their number does not matter.
public struct EgressRuleset: Sendable {
  /// A network, with a port of TCP and UDP or for everything.
  public struct Destination: Hashable, Sendable {
    /// Without host bits.
    public let network: IPNetwork
    /// Nil for everything.
    public let port: UInt16?

    /// A destination from its parts.
    public init(_ network: IPNetwork, port: UInt16?) { (self.network, self.port) = (network, port) }

    /// Whether a connection goes there.
    public func contains(_ address: IPAddress, port other: UInt16) -> Bool {
      port ?? other == other && network.contains(address)
    }

    /// How exactly it names what it contains.
    public var precision: Precision {
      if network.hostMask == 0 || EgressRuleset.linkLocal.contains(where: { $0.contains(network) }) { return .exact }
      return port != nil && network.prefixLength > 0 ? .port : .wide
    }

    var key: [UInt8] { network.address.bytes + (port.map { rawBytes(of: $0.bigEndian) + [0, 0] } ?? []) }
  }

  /// Link-local addresses are open only to `exact` entries. The cluster's machines and the agents' ports are closed to `wide` ones.
  public enum Precision: Sendable, Comparable { case wide, port, exact }

  /// Where clouds have their metadata services.
  public static let linkLocal: [IPNetwork] = ["169.254.0.0/16", "fe80::/10", "fd00:ec2::/64"].compactMap {
    IPNetwork($0)
  }

  /// With the marks of their entries.
  public var networks: [Destination: UInt32] = [:]
  /// The marks of all entries.
  public var marks: Set<UInt32> = []
  /// The node's own.
  public var nodeAddresses: [IPAddress] = []
  /// Where agents listen.
  public var agentPorts: [UInt16] = []
  /// Whether other connections are only counted.
  public var isAudit: Bool = false

  /// Allows nothing.
  public init() {}

  typealias Steps = Nftables.Steps

  static let table: Nftables.Table = Nftables.Table(name: "serai-egress")
  /// Set in every mark. By itself it stands for an outgoing connection, and is never live.
  public static let outgoing: UInt32 = 1 << 31
  private static let auditMark: UInt32 = outgoing + 1
  /// Always live.
  public static let lastingMark: UInt32 = outgoing + 2
  /// The set that has `lastingMark` once the cluster's machines are known. Until then wide entries open nothing.
  static let machinesKnown: String = "machines_known"

  /// A set of destinations that have one shape.
  struct Shelf: Hashable {
    enum Purpose: Hashable {
      case fixed(Precision)
      case service, resolved, refused
      /// The addresses of the cluster's machines.
      case machine
    }

    let purpose: Purpose
    let shape: IPNetwork
    let hasPort: Bool

    static func of(_ destination: Destination, _ purpose: Purpose) -> Shelf {
      let shape: IPNetwork = IPNetwork(
        IPAddress(destination.network.family, value: 0), prefixLength: destination.network.prefixLength)
      return Shelf(purpose: purpose, shape: shape, hasPort: destination.port != nil)
    }

    /// Those for single addresses.
    static func all(_ purpose: Purpose, hasPort: Bool) -> [Shelf] {
      IPAddress.Family.allCases.map {
        Shelf(purpose: purpose, shape: IPNetwork(IPAddress($0, value: 0)), hasPort: hasPort)
      }
    }

    var name: String {
      let stem: String =
        switch purpose {
        case .fixed(let precision): precision == .exact ? "exact" : precision == .port ? "network" : "wide"
        case .service: "service"
        case .resolved: "resolved"
        case .refused: "refused"
        case .machine: "machine"
        }
      return "\(stem)\(shape.family == .ipv4 ? 4 : 6)_\(shape.prefixLength)\(hasPort ? "_port" : "")"
    }

    var creation: Nftables.Message {
      let (address, count): (Int32, Int) = (shape.family == .ipv4 ? 7 : 8, shape.family.bitCount / 8)
      let key: (Int32, Int) = hasPort ? (address << 6 | 13, count + 4) : (address, count)
      // NFT_SET_EVAL with a size; or NFT_SET_MAP to marks, and NFT_SET_TIMEOUT.
      return purpose == .refused
        ? table.set(name, key: key, flags: 0x20, [Attribute(9, [Nftables.number(1, 256)])])
        : table.set(
          name, key: key, flags: purpose == .resolved ? 0x18 : 0x08, [Nftables.number(6, 19), Nftables.number(7, 4)])
    }

    /// Loads a packet's key.
    var key: Steps {
      hasPort
        ? hasPorts + Nftables.destination(like: shape)
          + Nftables.load(.transport, 2, count: 2, after: shape.family.bitCount / 8) : Nftables.destination(like: shape)
    }

    var allowance: Steps { key + Nftables.lookUp(in: name, isMap: true) + setMark + acceptLive }

    /// NFT_DYNSET_OP_UPDATE, with a counter.
    var count: Steps {
      key
        + Nftables.step(
          "dynset",
          [
            Attribute(1, text: name), Nftables.number(3, 1), Nftables.number(4, Nftables.register),
            Attribute(7, [Attribute(1, text: "counter")]),
          ])
    }
  }

  private static var hasPorts: Steps { Nftables.load(.transport) + Nftables.lookUp(in: "ported") }
  private static var setMark: Steps {
    Nftables.step("ct", [Nftables.number(2, Nftables.Connection.mark.rawValue), Nftables.number(4, Nftables.register)])
  }
  private static var acceptLive: Steps {
    Nftables.load(connection: .mark) + Nftables.lookUp(in: "live") + Nftables.accept
  }
  private static func isTransport(_ number: UInt8, _ isEqual: Bool = true) -> Steps {
    Nftables.load(.transport) + Nftables.equals([number], isEqual)
  }

  private static func hasState(_ bits: UInt32) -> Steps {
    Nftables.load(connection: .state) + Nftables.mask(rawBytes(of: bits)) + Nftables.equals([0, 0, 0, 0], false)
  }

  static func additions(
    _ entries: [Destination: UInt32], _ more: [Attribute] = [], to purpose: (Destination) -> Shelf.Purpose
  ) -> [Nftables.Message] {
    Dictionary(grouping: entries) { Shelf.of($0.key, purpose($0.key)) }.flatMap { shelf, entries in
      table.add(
        entries.map { [Nftables.data(1, $0.key.key), Nftables.data(2, rawBytes(of: $0.value))] + more }, to: shelf.name)
    }
  }

  static func deletions(_ destinations: some Sequence<Destination>, from purpose: Shelf.Purpose) -> [Nftables.Message] {
    Dictionary(grouping: destinations) { Shelf.of($0, purpose) }.flatMap { table.delete($1.map(\.key), from: $0.name) }
  }

  /// Replace all but the services, the machines, the resolved addresses and the counts.
  var messages: [Nftables.Message] {
    let table: Nftables.Table = Self.table
    let fixed: Set<Shelf> = Set(networks.keys.map { Shelf.of($0, .fixed($0.precision)) })
    var shelves: [Shelf] = Shelf.all(.service, hasPort: true) + Shelf.all(.machine, hasPort: false) + fixed
    for hasPort in [true, false] {
      shelves += Shelf.all(.resolved, hasPort: hasPort) + Shelf.all(.refused, hasPort: hasPort)
    }
    var all: [Nftables.Message] = [
      table.add(), table.set("live", key: (19, 4)), table.set("ported", key: (12, 1)), table.flush("live"),
      table.set(Self.machinesKnown, key: (19, 4)),
    ]
    all += shelves.map(\.creation) + fixed.map { table.flush($0.name) }
    all += table.add([[Nftables.data(1, [6])], [Nftables.data(1, [17])]], to: "ported")
    all += table.add(
      marks.union([Self.lastingMark] + (isAudit ? [Self.auditMark] : [])).map { [Nftables.data(1, rawBytes(of: $0))] },
      to: "live")
    all += Self.additions(networks) { .fixed($0.precision) }
    return all + table.chain("refuse", rules: refusal)
      + table.chain("output", at: .output, rules: passage + decision(fixed))
      + table.chain("input", at: .input, rules: [Self.isIncoming + Self.set(mark: Self.lastingMark)])
  }

  private static func byte(_ offset: Int32, has bit: UInt8, _ isSet: Bool) -> Steps {
    Nftables.load(.transport, offset, count: 1) + Nftables.mask([bit]) + Nftables.equals([bit], isSet)
  }

  private static func isTCP(withSYN: Bool) -> Steps { isTransport(6) + byte(13, has: 2, withSYN) }

  private static var isUnmarked: Steps {
    Nftables.load(connection: .mark) + Nftables.mask(rawBytes(of: outgoing)) + Nftables.equals([0, 0, 0, 0])
  }

  /// Matches a received packet that opens a TCP connection.
  private static var isIncoming: Steps { hasState(8) + isTCP(withSYN: true) }

  /// Marks a TCP connection that is older than the table, which only the lack of a mark shows: tracking starts before the rules are
  /// in force. The kernel takes the first sender that it sees for the side that connected. The task's port tells better, because
  /// the kernel chooses those from 32768 up.
  private static func markOlder(isOutgoing: Bool) -> Steps {
    isUnmarked + isTCP(withSYN: false) + byte(0, has: 0x80, isOutgoing) + set(mark: isOutgoing ? outgoing : lastingMark)
  }

  private static func set(mark: UInt32) -> Steps { Nftables.load(constant: rawBytes(of: mark)) + setMark }

  /// For packets that open no connection.
  private var passage: [Steps] {
    // Neighbour discovery is untracked.
    let (invalid, relatedOrUntracked): (UInt32, UInt32) = (1, 4 | 64)
    // The type of the source address is not RTN_LOCAL.
    let isForged: Steps =
      Nftables.step("fib", [Nftables.number(1, Nftables.register), Nftables.number(2, 3), Nftables.number(3, 1)])
      + Nftables.equals(rawBytes(of: UInt32(2)), false)
    let isLoopback: Steps = Nftables.load(.outputLink) + Nftables.equals(rawBytes(of: RouteSocket.loopbackIndex))
    let isReply: Steps = Nftables.load(connection: .direction) + Nftables.equals([1]) + Self.isUnmarked
    let accepted: [Steps] = [isLoopback, Self.hasState(relatedOrUntracked), Self.markOlder(isOutgoing: false)].map {
      $0 + Nftables.accept
    }
    return [Self.acceptLive] + accepted + [Self.markOlder(isOutgoing: true), isReply + Nftables.accept]
      + [Self.hasState(invalid), isForged].map { $0 + (isAudit ? Nftables.accept : Nftables.drop) }
  }

  private func decision(_ fixed: Set<Shelf>) -> [Steps] {
    func allowances(_ precision: Precision, and others: [Shelf]) -> [Steps] {
      (fixed.filter { $0.purpose == .fixed(precision) }.sorted { $0.name < $1.name } + others).map(\.allowance)
    }
    let refuse: Steps = Nftables.go(to: "refuse")
    func barrier(_ network: IPNetwork) -> Steps {
      Nftables.destination(like: network) + Nftables.equals(network.address.bytes) + refuse
    }
    var rules: [Steps] = allowances(.exact, and: []) + Self.linkLocal.map(barrier)
    rules += allowances(.port, and: Shelf.all(.service, hasPort: true) + Shelf.all(.resolved, hasPort: true))
    rules += nodeAddresses.map { barrier(IPNetwork($0)) }
    rules += agentPorts.map { Self.hasPorts + Nftables.match(.transport, 2, rawBytes(of: $0.bigEndian)) + refuse }
    rules += Shelf.all(.machine, hasPort: false).map { $0.key + Nftables.lookUp(in: $0.name, isMap: true) + refuse }

    let knowsMachines: Steps =
      Nftables.load(constant: rawBytes(of: Self.lastingMark)) + Nftables.lookUp(in: Self.machinesKnown)
    rules += allowances(.wide, and: Shelf.all(.resolved, hasPort: false)).map { knowsMachines + $0 }
    return rules + [refuse]
  }

  /// TCP is reset. Any other send fails with EPERM when its packet is dropped.
  private var refusal: [Steps] {
    let lacksPorts: Steps = Self.isTransport(6, false) + Self.isTransport(17, false)
    let counts: [Steps] =
      Shelf.all(.refused, hasPort: true).map(\.count)
      + Shelf.all(.refused, hasPort: false).map { lacksPorts + $0.count }
    if isAudit { return counts + [Self.set(mark: Self.auditMark)] }
    return counts + [Self.isTransport(6) + Nftables.step("reject", [Nftables.number(1, 1)]), Nftables.drop]
  }
}
