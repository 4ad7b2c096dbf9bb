internal import CNetlink
internal import Net

/// An attribute of a message to the kernel.
struct Attribute: Sendable {
  let type: Int32
  let payload: [UInt8]
  /// Attributes that follow the payload inside this one.
  let children: [Attribute]

  init(_ type: some BinaryInteger, bytes: [UInt8] = [], _ children: [Attribute] = []) {
    self.type = Int32(truncatingIfNeeded: type)
    self.payload = bytes
    self.children = children
  }

  init(_ type: some BinaryInteger, text: String) { self.init(type, bytes: Array(text.utf8) + [0]) }

  init(_ type: some BinaryInteger, value: some FixedWidthInteger & BitwiseCopyable) {
    self.init(type, bytes: rawBytes(of: value))
  }

  /// Returns false when the message is full.
  func append(to message: OpaquePointer) -> Bool {
    if children.isEmpty { return nla_put(message, type, Int32(clamping: payload.count), payload) == 0 }
    guard let start = nla_nest_start(message, type) else { return false }
    var payload = payload
    return nlmsg_append(message, &payload, payload.count, 4) == 0 && children.allSatisfy { $0.append(to: message) }
      && nla_nest_end(message, start) == 0
  }
}

/// The attributes of a message from the kernel, by type.
struct Attributes {
  private var payloads: [Int32: [UInt8]] = [:]

  init(_ bytes: some Sequence<UInt8>) { payloads = Dictionary(Self.split(bytes)) { _, last in last } }

  /// The elements of an attribute that is a list.
  func list(_ type: some BinaryInteger) -> [Attributes] { Self.split(bytes(type) ?? []).map { Attributes($1) } }

  private static func split(_ bytes: some Sequence<UInt8>) -> [(Int32, [UInt8])] {
    var bytes = Array(bytes)
    var found: [(Int32, [UInt8])] = []
    bytes.withUnsafeMutableBytes { buffer in
      var remaining = Int32(clamping: buffer.count)
      var next = buffer.baseAddress?.assumingMemoryBound(to: nlattr.self)
      while let attribute = next, nla_ok(attribute, remaining) != 0 {
        found.append(
          (
            nla_type(attribute),
            Array(
              UnsafeRawBufferPointer(start: nla_data(attribute), count: Int(nla_len(attribute))))
          ))
        next = nla_next(attribute, &remaining)
      }
    }
    return found
  }

  func bytes(_ type: some BinaryInteger) -> [UInt8]? { payloads[Int32(truncatingIfNeeded: type)] }

  func nested(_ type: some BinaryInteger) -> Attributes { Attributes(bytes(type) ?? []) }

  func text(_ type: some BinaryInteger) -> String? {
    bytes(type).map { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
  }

  func address(_ type: some BinaryInteger) -> IPAddress? { bytes(type).flatMap(IPAddress.init(bytes:)) }

  func value<Value: BitwiseCopyable>(_ type: some BinaryInteger, as _: Value.Type) -> Value? {
    bytes(type).flatMap { load(Value.self, from: $0) }
  }
}

/// The payload of a message from the kernel: the fixed header of its family, then attributes.
struct Reply<Header: BitwiseCopyable> {
  let header: Header
  let attributes: Attributes

  init?(_ payload: [UInt8]) {
    guard let header = load(Header.self, from: payload) else { return nil }
    self.header = header
    attributes = Attributes(payload.dropFirst(MemoryLayout<Header>.size))
  }
}

func rawBytes(of value: some BitwiseCopyable) -> [UInt8] { withUnsafeBytes(of: value) { Array($0) } }

func load<Value: BitwiseCopyable>(_: Value.Type, from bytes: [UInt8]) -> Value? {
  bytes.count < MemoryLayout<Value>.size ? nil : bytes.withUnsafeBytes { $0.loadUnaligned(as: Value.self) }
}
