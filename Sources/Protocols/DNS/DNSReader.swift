/// Bytes that are not a DNS message.
public struct DNSError: Error, Sendable, Equatable, CustomStringConvertible {
  /// What is wrong, and where.
  public let description: String
}

extension DNSMessage {
  /// Reads a whole message. Bytes after its last record are ignored.
  public init(parsing bytes: [UInt8]) throws(DNSError) {
    try self.init(headerOf: bytes)
    var reader = DNSReader(bytes: bytes, position: 4)
    let counts = (try reader.word(), try reader.word(), try reader.word(), try reader.word())
    for _ in 0..<counts.0 {
      questions.append(
        DNSQuestion(try reader.name(), DNSType(rawValue: try reader.word()), recordClass: try reader.word()))
    }
    for _ in 0..<counts.1 { answers.append(try reader.record()) }
    for _ in 0..<counts.2 { authorities.append(try reader.record()) }
    for _ in 0..<counts.3 { additionals.append(try reader.record()) }
  }

  /// Reads only the header, which is enough to refuse a message.
  public init(headerOf bytes: [UInt8]) throws(DNSError) {
    self.init()
    var reader = DNSReader(bytes: bytes, position: 0)
    guard bytes.count >= Self.headerBytes else { throw reader.failure("the header is incomplete") }
    id = try reader.word()
    let word = try reader.word()
    (flags, opcode, code) = (Flags(rawValue: word & 0x87F0), UInt8(word >> 11 & 0xF), UInt8(word & 0xF))
  }
}

private struct DNSReader {
  let bytes: [UInt8]
  var position: Int
  /// Labels and pointers that may still be read. Compression would let a small message stand for megabytes of names.
  var budget: Int = 32_768

  func failure(_ problem: String) -> DNSError { DNSError(description: "DNS message, byte \(position): \(problem)") }

  mutating func take(_ count: Int) throws(DNSError) -> ArraySlice<UInt8> {
    guard count <= bytes.count - position else { throw failure("it ends early") }
    position += count
    return bytes[position - count..<position]
  }

  mutating func word() throws(DNSError) -> UInt16 { try take(2).reduce(0) { $0 << 8 | UInt16($1) } }

  mutating func number() throws(DNSError) -> UInt32 { try take(4).reduce(0) { $0 << 8 | UInt32($1) } }

  mutating func name() throws(DNSError) -> DNSName {
    var labels: [[UInt8]] = []
    // Each pointer must lead to before where the last one led, so there is no loop.
    var start = position
    var end: Int?
    while let length = try take(1).first, length != 0 {
      budget -= 1
      guard budget >= 0 else { throw failure("its names are too long in all") }
      if length < 0x40 {
        labels.append(Array(try take(Int(length))))
        continue
      }
      guard length >= 0xC0 else { throw failure("unknown type of label") }
      position -= 1
      let target = Int(try word() & 0x3FFF)
      guard target < start else { throw failure("a name's pointer does not lead backwards") }
      end = end ?? position
      (position, start) = (target, target)
    }
    guard let name = DNSName(labels: labels) else { throw failure("a name has more than 255 bytes") }
    position = end ?? position
    return name
  }

  mutating func record() throws(DNSError) -> DNSRecord {
    let (owner, type) = (try name(), DNSType(rawValue: try word()))
    let (recordClass, timeToLive, length) = (try word(), try number(), Int(try word()))
    let end = position + length
    let content: DNSRecord.Content =
      switch type {
      case .a where length == 4, .aaaa where length == 16: .address(Array(try take(length)))
      case .cname: .alias(try name())
      case .srv: .service(priority: try word(), weight: try word(), port: try word(), target: try name())
      case .soa:
        .authority(
          server: try name(), mailbox: try name(),
          numbers: [try number(), try number(), try number(), try number(), try number()])
      default: .other(type, Array(try take(length)))
      }
    guard position == end else { throw failure("a record's data does not have the length that it states") }
    return DNSRecord(owner, content, timeToLive: timeToLive, recordClass: recordClass)
  }
}
