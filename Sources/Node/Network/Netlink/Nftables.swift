internal import CNetlink
internal import Net

/// The messages and expressions of nftables. The numbers are those of linux/netfilter/nf_tables.h.
enum Nftables {
  typealias Message = (type: Int32, flags: Int32, attributes: [Attribute])
  /// A part of a rule.
  typealias Steps = [Attribute]

  /// NFT_PAYLOAD_NETWORK_HEADER and NFT_PAYLOAD_TRANSPORT_HEADER.
  enum Header: Int32 {
    case network = 1
    case transport = 2
  }

  /// NFT_META_IIF, NFT_META_OIF, NFT_META_NFPROTO and NFT_META_L4PROTO.
  enum Meta: Int32 {
    case inputLink = 4
    case outputLink = 5
    case family = 15
    case transport = 16
  }

  /// NFT_CT_STATE, NFT_CT_DIRECTION and NFT_CT_MARK.
  enum Connection: Int32 {
    case state = 0
    case direction = 1
    case mark = 3
  }

  /// NF_INET_LOCAL_IN and NF_INET_LOCAL_OUT.
  enum Hook: Int32 {
    case input = 1
    case output = 3
  }

  /// NFT_REG32_00, where every step has its value.
  static let register: Int32 = 8

  static func number(_ type: Int32, _ value: Int32) -> Attribute { Attribute(type, value: value.bigEndian) }

  static func data(_ type: Int32, _ bytes: [UInt8]) -> Attribute { Attribute(type, [Attribute(1, bytes: bytes)]) }

  static func step(_ name: String, _ data: [Attribute]) -> Steps {
    [Attribute(1, [Attribute(1, text: name), Attribute(2, data)])]
  }

  /// - Parameter after: the bytes of the value that are loaded already.
  static func load(_ header: Header, _ offset: Int32, count: Int, after: Int = 0) -> Steps {
    step(
      "payload",
      [number(1, register + Int32(after / 4)), number(2, header.rawValue), number(3, offset), number(4, Int32(count))])
  }

  static func load(_ key: Meta) -> Steps { step("meta", [number(1, register), number(2, key.rawValue)]) }

  static func load(connection key: Connection) -> Steps { step("ct", [number(1, register), number(2, key.rawValue)]) }

  static func load(constant bytes: [UInt8]) -> Steps { step("immediate", [number(1, register), data(2, bytes)]) }

  /// Goes on with the rule only if the value is `bytes`, or only if it is not.
  static func equals(_ bytes: [UInt8], _ isEqual: Bool = true) -> Steps {
    step("cmp", [number(1, register), number(2, isEqual ? 0 : 1), data(3, bytes)])
  }

  static func match(_ header: Header, _ offset: Int32, _ bytes: [UInt8]) -> Steps {
    load(header, offset, count: bytes.count) + equals(bytes)
  }

  static func mask(_ bytes: [UInt8]) -> Steps {
    step(
      "bitwise",
      [
        number(1, register), number(2, register), number(3, Int32(bytes.count)), data(4, bytes),
        data(5, bytes.map { _ in 0 }),
      ])
  }

  /// Goes on only if the value is in a set. A map replaces it.
  static func lookUp(in set: String, isMap: Bool = false) -> Steps {
    step("lookup", [Attribute(1, text: set), number(2, register)] + (isMap ? [number(3, register)] : []))
  }

  /// Loads the network bits of the destination, in packets of its family.
  static func destination(like network: IPNetwork) -> Steps {
    let family: Steps = load(.family) + equals([network.family.number])
    return family + load(.network, network.family == .ipv4 ? 16 : 24, count: network.family.bitCount / 8)
      + (network.hostMask == 0 ? [] : mask(network.netmask.bytes))
  }

  static var drop: Steps { verdict([number(1, 0)]) }
  static var accept: Steps { verdict([number(1, 1)]) }
  static func go(to chain: String) -> Steps { verdict([number(1, -4), Attribute(2, text: chain)]) }

  private static func verdict(_ parts: [Attribute]) -> Steps {
    step("immediate", [number(1, 0), Attribute(2, [Attribute(2, parts)])])
  }

  /// The messages about one table.
  struct Table {
    let name: String

    private func naming(_ part: String) -> [Attribute] { [Attribute(1, text: name), Attribute(2, text: part)] }

    func add(flags: Int32 = NLM_F_CREATE) -> Message { (0, flags, [Attribute(1, text: name)]) }

    var deletion: Message { (2, 0, [Attribute(1, text: name)]) }

    /// Adds a chain unless it is there, and replaces its rules.
    func chain(_ chain: String, at hook: Hook? = nil, type: String = "filter", priority: Int32 = 0, rules: [Steps])
      -> [Message]
    {
      let base: [Attribute] =
        hook.map { [Attribute(4, [number(1, $0.rawValue), number(2, priority)]), Attribute(7, text: type)] } ?? []
      let start: [Message] = [
        (3, NLM_F_CREATE, [Attribute(1, text: name), Attribute(3, text: chain)] + base), (8, 0, naming(chain)),
      ]
      return start + rules.map { (6, NLM_F_CREATE | NLM_F_APPEND, naming(chain) + [Attribute(4, $0)]) }
    }

    /// Adds a set unless it is there.
    /// - Parameter key: its type only tells `nft list` how to print it.
    func set(_ set: String, key: (type: Int32, count: Int), flags: Int32 = 0, _ more: [Attribute] = []) -> Message {
      (
        9, NLM_F_CREATE,
        naming(set) + [number(3, flags), number(4, key.type), number(5, Int32(key.count)), number(10, 1)] + more
      )
    }

    func flush(_ set: String) -> Message { (14, 0, naming(set)) }

    func add(_ elements: [[Attribute]], to set: String) -> [Message] { messages(12, NLM_F_CREATE, elements, set) }

    func delete(_ keys: [[UInt8]], from set: String) -> [Message] { messages(14, 0, keys.map { [data(1, $0)] }, set) }

    func listing(_ set: String) -> Message { (NFNL_SUBSYS_NFTABLES << 8 | 13, 0, naming(set)) }

    /// A message has room for a page.
    private func messages(_ type: Int32, _ flags: Int32, _ elements: [[Attribute]], _ set: String) -> [Message] {
      stride(from: 0, to: elements.count, by: 60).map { start in
        (type, flags, naming(set) + [Attribute(3, elements[start...].prefix(60).map { Attribute(1, $0) })])
      }
    }
  }
}
