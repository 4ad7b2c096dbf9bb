internal import CNetlink
public import Linux
internal import Locks
public import Net

/// The `EgressRuleset` of one network namespace in the kernel. It keeps the namespace alive, and all its methods block.
///
/// Every namespace belongs to the host's user namespace, so only CAP_NET_ADMIN of the host can change its rules.
public final class EgressFilter: Sendable {
  /// Destinations with the marks of their entries.
  public typealias Entries = [EgressRuleset.Destination: UInt32]

  private typealias Shelf = EgressRuleset.Shelf

  /// NFPROTO_INET.
  private static let family: Int32 = 1
  /// Kept open, because closing it after a change waits for an RCU grace period.
  private let socket: Mutex<NetlinkSocket>

  /// For the calling thread's namespace. It changes nothing.
  public init() throws(SystemError) { socket = Mutex(try NetlinkSocket(protocol: NETLINK_NETFILTER)) }

  /// What is replaced in one step.
  public struct Changes: Sendable {
    /// Nil leaves the rules.
    public var ruleset: EgressRuleset?
    /// The instances of services, single addresses with ports. `old` is what was set last, if that is known.
    public var services: (old: Entries?, new: Entries)?
    /// The addresses of the cluster's machines, in the same way.
    public var machines: (old: Set<IPAddress>?, new: Set<IPAddress>)?

    /// Leaves the services and the machines.
    public init(ruleset: EgressRuleset? = nil) { self.ruleset = ruleset }
  }

  /// The first changes must have a ruleset.
  public func apply(_ changes: Changes) throws(SystemError) {
    var messages: [Nftables.Message] = changes.ruleset?.messages ?? []
    if let (old, new) = changes.services { messages += Self.update(.service, hasPort: true, from: old, to: new) }

    if let (old, new) = changes.machines {
      messages += Self.update(.machine, hasPort: false, from: old.map(Self.entries), to: Self.entries(new))

      let mark: Attribute = Nftables.data(1, rawBytes(of: EgressRuleset.lastingMark))
      messages += EgressRuleset.table.add([[mark]], to: EgressRuleset.machinesKnown)
    }
    try transact(messages)
  }

  /// Changes only what differs, or refills the sets if their contents are not known.
  private static func update(_ purpose: Shelf.Purpose, hasPort: Bool, from old: Entries?, to new: Entries) -> [Nftables
    .Message]
  {
    let removals: [Nftables.Message] =
      old.map { EgressRuleset.deletions($0.filter { new[$0.key] != $0.value }.keys, from: purpose) }
      ?? Shelf.all(purpose, hasPort: hasPort).map { EgressRuleset.table.flush($0.name) }
    return removals + EgressRuleset.additions(new.filter { old?[$0.key] != $0.value }) { _ in purpose }
  }

  /// The rules ask only whether an address is there, so any mark will do.
  private static func entries(_ addresses: Set<IPAddress>) -> Entries {
    addresses.reduce(into: [:]) { $0[EgressRuleset.Destination(IPNetwork($1), port: nil)] = EgressRuleset.outgoing }
  }

  /// Lets everything pass again.
  public func remove() throws(SystemError) { try transact([EgressRuleset.table.add(), EgressRuleset.table.deletion]) }

  /// Opens a single address for a time.
  public func allow(_ destination: EgressRuleset.Destination, mark: UInt32, for time: Duration) throws(SystemError) {
    let timeout: Attribute = Attribute(4, value: UInt64(clamping: max(time.nanoseconds / 1_000_000, 1)).bigEndian)
    let addition: [Nftables.Message] = EgressRuleset.additions([destination: mark], [timeout]) { _ in .resolved }
    // Before Linux 6.12 only a new element gets a new timeout. Adding it first fails only if it is there with another mark.
    let renewal: [Nftables.Message] = EgressRuleset.deletions([destination], from: .resolved) + addition
    do { try transact(addition + renewal) } catch { try transact(renewal) }
  }

  /// What no entry has allowed since the last call, and how often.
  public func takeRefused() throws(SystemError) -> [EgressRuleset.Destination: Int] {
    var found: [EgressRuleset.Destination: Int] = [:]
    for shelf in Shelf.all(.refused, hasPort: true) + Shelf.all(.refused, hasPort: false) {
      for element in try elements(of: shelf) {
        guard let destination = Self.destination(of: element, on: shelf) else { continue }
        let packets: UInt64 = element.nested(7).nested(2).value(2, as: UInt64.self)?.bigEndian ?? 1
        found[destination] = Int(UInt32(clamping: packets))
      }
    }
    try transact(EgressRuleset.deletions(found.keys, from: .refused))
    return found
  }

  /// Closes at once those destinations that `allow` has opened and that are no longer wanted.
  public func withdraw(where isUnwanted: (EgressRuleset.Destination) -> Bool) throws(SystemError) {
    var unwanted: [EgressRuleset.Destination] = []
    for shelf in Shelf.all(.resolved, hasPort: true) + Shelf.all(.resolved, hasPort: false) {
      unwanted += try elements(of: shelf).compactMap { Self.destination(of: $0, on: shelf) }.filter(isUnwanted)
    }
    try transact(EgressRuleset.deletions(unwanted, from: .resolved))
  }

  private static func destination(of element: Attributes, on shelf: Shelf) -> EgressRuleset.Destination? {
    let length: Int = shelf.shape.family.bitCount / 8
    guard let key = element.nested(1).bytes(1), let address = IPAddress(bytes: Array(key.prefix(length))) else {
      return nil
    }
    let port: UInt16? = load(UInt16.self, from: Array(key.dropFirst(length)))?.bigEndian
    return EgressRuleset.Destination(IPNetwork(address), port: port)
  }

  private func elements(of shelf: Shelf) throws(SystemError) -> [Attributes] {
    let request: Nftables.Message = EgressRuleset.table.listing(shelf.name)
    let header: nfgenmsg = nfgenmsg(nfgen_family: UInt8(Self.family), version: 0, res_id: 0)
    return try socket.withLock { socket throws(SystemError) in
      try socket.dump(request.type, header: header, request.attributes, to: ("list the nftables set", shelf.name)) {
        $0.attributes.list(3)
      }.flatMap { $0 }
    }
  }

  private func transact(_ messages: [Nftables.Message]) throws(SystemError) {
    if messages.isEmpty { return }
    try socket.withLock { socket throws(SystemError) in
      try socket.transact(messages, family: Self.family, to: ("change the nftables table", EgressRuleset.table.name))
    }
  }
}
