internal import HCL

/// Writes values as MessagePack, in which plugins get their configuration.
enum MessagePack {
  static func encode(_ value: Value) -> [UInt8] {
    if let flag = value.asBool { return [flag ? 0xc3 : 0xc2] }
    if let text = value.asString { return encode(text: text) }
    if let number = value.asNumber {
      guard number.isInteger, let whole = number.asInt else { return [0xcb] + bigEndian(number.asDouble.bitPattern) }
      return (-32..<128).contains(whole) ? [UInt8(truncatingIfNeeded: whole)] : [0xd3] + bigEndian(Int64(whole))
    }
    if let elements = value.asSequence {
      return header(elements.count, short: 0x90, below: 16, long: 0xdc) + elements.flatMap(encode)
    }
    guard let pairs = value.sortedPairs else { return [0xc0] }
    return header(pairs.count, short: 0x80, below: 16, long: 0xde)
      + pairs.flatMap { encode(text: $0.key) + encode($0.value) }
  }

  private static func encode(text: String) -> [UInt8] {
    header(text.utf8.count, short: 0xa0, below: 32, long: 0xda) + text.utf8
  }

  /// - Parameter long: the type with a 16-bit count; the next one has 32 bits.
  private static func header(_ count: Int, short: UInt8, below limit: Int, long: UInt8) -> [UInt8] {
    if count < limit { return [short | UInt8(count)] }
    return UInt16(exactly: count).map { [long] + bigEndian($0) } ?? [long + 1] + bigEndian(UInt32(clamping: count))
  }

  private static func bigEndian(_ number: some FixedWidthInteger) -> [UInt8] {
    withUnsafeBytes(of: number.bigEndian) { Array($0) }
  }
}
