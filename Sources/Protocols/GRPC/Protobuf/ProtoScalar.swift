internal import Codec

/// A field's value as the binary format has it, before its type is known.
public enum WireValue: Sendable {
  case varint(UInt64)
  case fixed64(UInt64)
  case bytes(ArraySlice<UInt8>)
  case fixed32(UInt32)

  /// The low three bits of the field's key.
  var wireType: UInt64 {
    switch self {
    case .varint: 0
    case .fixed64: 1
    case .bytes: 2
    case .fixed32: 5
    }
  }
}

/// A value that is not a message. Signed integers are `int32` and `int64`, not the zigzag forms.
public protocol ProtoScalar: Equatable, Sendable {
  /// The default, which is not written.
  init()
  /// Nil for a value of another wire type.
  init?(wire: WireValue)
  /// The value for the wire.
  var wire: WireValue { get }
}

extension ProtoScalar where Self: FixedWidthInteger {
  /// Bits that do not fit are dropped, as the format prescribes.
  public init?(wire: WireValue) {
    guard case .varint(let bits) = wire else { return nil }
    self = OutsideNumbers.bounded(Self(truncatingIfNeeded: bits))
  }

  /// A negative number is extended to 64 bits.
  public var wire: WireValue { .varint(UInt64(truncatingIfNeeded: self)) }
}

extension Int32: ProtoScalar {}
extension Int64: ProtoScalar {}
extension UInt32: ProtoScalar {}
extension UInt64: ProtoScalar {}

extension Bool: ProtoScalar {
  /// Every number but 0 is true.
  public init?(wire: WireValue) {
    guard case .varint(let bits) = wire else { return nil }
    self = bits != 0
  }

  /// 0 or 1.
  public var wire: WireValue { .varint(self ? 1 : 0) }
}

extension Double: ProtoScalar {
  /// From its IEEE 754 bits.
  public init?(wire: WireValue) {
    guard case .fixed64(let bits) = wire else { return nil }
    self.init(bitPattern: bits)
  }

  /// Its IEEE 754 bits.
  public var wire: WireValue { .fixed64(bitPattern) }
}

extension String: ProtoScalar {
  /// Bytes that are not UTF-8 become U+FFFD.
  public init?(wire: WireValue) {
    guard case .bytes(let bytes) = wire else { return nil }
    self.init(decoding: bytes, as: UTF8.self)
  }

  /// Its UTF-8.
  public var wire: WireValue { .bytes(ArraySlice(utf8)) }
}
