/// A domain name. Labels are bytes, and are compared without the case of ASCII letters (RFC 4343).
public struct DNSName: Sendable, Hashable, CustomStringConvertible {
  /// From the leftmost; none for the root. Each has 1 to 63 bytes.
  public let labels: [[UInt8]]

  /// The most bytes of a name on the wire.
  static let maximumBytes: Int = 255

  /// The root.
  public init() { labels = [] }

  /// Nil if a label is empty or too long, or the whole name is.
  public init?(labels: [[UInt8]]) {
    guard labels.allSatisfy({ (1...63).contains($0.count) }),
      labels.reduce(1, { $0 + 1 + $1.count }) <= Self.maximumBytes
    else { return nil }
    self.labels = labels
  }

  /// Reads dotted text, with or without the final dot. There are no escapes.
  public init?(_ text: String) {
    var labels = text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).map { Array($0) }
    if labels.last?.isEmpty == true { labels.removeLast() }
    self.init(labels: labels)
  }

  /// The labels as text in lower case.
  public var words: [String] { folded.map { String(decoding: $0, as: UTF8.self) } }

  /// With the final dot.
  public var description: String { labels.map { String(decoding: $0, as: UTF8.self) }.joined(separator: ".") + "." }

  private var folded: [[UInt8]] { labels.map { $0.map { (0x41...0x5A).contains($0) ? $0 | 0x20 : $0 } } }

  /// Without regard to case.
  public static func == (left: DNSName, right: DNSName) -> Bool { left.folded == right.folded }

  /// Without regard to case.
  public func hash(into hasher: inout Hasher) { hasher.combine(folded) }
}

/// The type of a record or a question.
public struct DNSType: RawRepresentable, Sendable, Hashable {
  /// IANA's number.
  public let rawValue: UInt16

  /// Any number is a type.
  public init(rawValue: UInt16) { self.rawValue = rawValue }

  /// An IPv4 address.
  public static let a: DNSType = DNSType(rawValue: 1)
  /// An alias.
  public static let cname: DNSType = DNSType(rawValue: 5)
  /// The start of a zone.
  public static let soa: DNSType = DNSType(rawValue: 6)
  /// An IPv6 address.
  public static let aaaa: DNSType = DNSType(rawValue: 28)
  /// A host and port of a service (RFC 2782).
  public static let srv: DNSType = DNSType(rawValue: 33)
  /// The options of EDNS (RFC 6891).
  public static let opt: DNSType = DNSType(rawValue: 41)
  /// In a question: every type.
  public static let any: DNSType = DNSType(rawValue: 255)
}

/// What a query asks.
public struct DNSQuestion: Sendable, Equatable {
  /// The class `IN`.
  public static let internet: UInt16 = 1

  /// The name that is asked about.
  public var name: DNSName
  /// The type of the records that are wanted.
  public var type: DNSType
  /// Their class.
  public var recordClass: UInt16

  /// A question from its parts.
  public init(_ name: DNSName, _ type: DNSType, recordClass: UInt16 = DNSQuestion.internet) {
    (self.name, self.type, self.recordClass) = (name, type, recordClass)
  }
}

/// A resource record.
public struct DNSRecord: Sendable, Equatable {
  /// What a record says.
  public enum Content: Sendable, Equatable {
    /// `A` with 4 bytes, `AAAA` with 16.
    case address([UInt8])
    case alias(DNSName)
    case service(priority: UInt16, weight: UInt16, port: UInt16, target: DNSName)
    /// The numbers are serial, refresh, retry, expire and minimum.
    case authority(server: DNSName, mailbox: DNSName, numbers: [UInt32])
    /// Any other type. Compressed names in its bytes refer to the message that it came in.
    case other(DNSType, [UInt8])
  }

  /// Whose record it is.
  public var name: DNSName
  /// Its data.
  public var content: Content
  /// Seconds for which it may be cached.
  public var timeToLive: UInt32
  /// Its class; in an `OPT` record the largest datagram that the sender takes.
  public var recordClass: UInt16

  /// A record from its parts.
  public init(_ name: DNSName, _ content: Content, timeToLive: UInt32 = 0, recordClass: UInt16 = DNSQuestion.internet) {
    (self.name, self.content, self.timeToLive, self.recordClass) = (name, content, timeToLive, recordClass)
  }

  /// The type that goes with its content.
  public var type: DNSType {
    switch content {
    case .address(let bytes): bytes.count == 4 ? .a : .aaaa
    case .alias: .cname
    case .service: .srv
    case .authority: .soa
    case .other(let type, _): type
    }
  }
}

/// A query or a response (RFC 1035, 4.1).
public struct DNSMessage: Sendable, Equatable {
  /// The bits of the header's second word that stand alone.
  public struct Flags: OptionSet, Sendable {
    /// As in the header.
    public let rawValue: UInt16

    /// Flags from the header's bits.
    public init(rawValue: UInt16) { self.rawValue = rawValue }

    /// `QR`.
    public static let response: Flags = Flags(rawValue: 0x8000)
    /// `AA`.
    public static let authoritative: Flags = Flags(rawValue: 0x0400)
    /// `TC`: ask again over TCP for the rest.
    public static let truncated: Flags = Flags(rawValue: 0x0200)
    /// `RD`.
    public static let recursionDesired: Flags = Flags(rawValue: 0x0100)
    /// `RA`.
    public static let recursionAvailable: Flags = Flags(rawValue: 0x0080)
  }

  /// The response codes that a server without zones of its own to update gives.
  public enum Code: UInt8, Sendable {
    case noError, formatError, serverFailure, nameError, notImplemented, refused
  }

  /// The size of the header.
  public static let headerBytes: Int = 12
  /// The largest message, as over TCP.
  public static let maximumBytes: Int = 65_535
  /// The largest datagram that is sent, whatever the asker takes: it fits every link without fragments.
  static let largestDatagram: UInt16 = 1232

  /// Pairs a response with its query.
  public var id: UInt16 = 0
  /// What kind of message it is.
  public var flags: Flags = []
  /// 0 for a standard query. Four bits.
  public var opcode: UInt8 = 0
  /// A `Code`, or another of four bits.
  public var code: UInt8 = 0
  /// In practice exactly one.
  public var questions: [DNSQuestion] = []
  /// The answer section.
  public var answers: [DNSRecord] = []
  /// The authority section.
  public var authorities: [DNSRecord] = []
  /// The additional section.
  public var additionals: [DNSRecord] = []

  /// An empty query.
  public init() {}

  /// The largest datagram that the sender of this query takes.
  public var datagramLimit: Int {
    Int(min(max(additionals.first { $0.type == .opt }?.recordClass ?? 0, 512), Self.largestDatagram))
  }

  /// A response to this query without records. It speaks EDNS if the query does.
  public func response(_ code: Code) -> DNSMessage {
    var response = DNSMessage()
    (response.id, response.opcode, response.code) = (id, opcode, code.rawValue)
    response.flags = flags.intersection(.recursionDesired).union(.response)
    response.questions = Array(questions.prefix(1))
    if additionals.contains(where: { $0.type == .opt }) {
      response.additionals = [DNSRecord(DNSName(), .other(.opt, []), recordClass: Self.largestDatagram)]
    }
    return response
  }
}
