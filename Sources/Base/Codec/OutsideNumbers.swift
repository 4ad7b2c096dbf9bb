/// The bound that the decoders put on every whole number from outside, so that no handler has to: on the fields of records in JSON,
/// in what another agent sends and in what a plugin answers.
///
/// Within it, the sum or difference of two such numbers, the sum of one and the present time, a negation, and a conversion to `Int`
/// cannot trap. A number beyond it is cut to it, not refused: 146 years, 4 EiB or so many changes are never reached. The log and the
/// other binary data that an agent has stored are read as they are.
public enum OutsideNumbers {
  /// The largest number, either way.
  public static let largest: Int64 = 1 << 62 - 1

  /// The nearest number within the bound.
  public static func bounded<Number: FixedWidthInteger>(_ number: Number) -> Number {
    min(max(number, Number(clamping: -largest)), Number(clamping: largest))
  }
}

extension JSONValue {
  /// The whole number, if it is one within the range that the caller can compute with.
  public func integer<Number: FixedWidthInteger>(in range: ClosedRange<Number>) -> Number? {
    intValue.flatMap { Number(exactly: $0) }.flatMap { range.contains($0) ? $0 : nil }
  }

  /// The whole number, or the nearer end of the range if it is outside.
  public func integer<Number: FixedWidthInteger>(clampedTo range: ClosedRange<Number>) -> Number? {
    intValue.map { min(max(Number(clamping: $0), range.lowerBound), range.upperBound) }
  }

  /// The number that a text spells, for programs and people that quote their numbers; any other value as it is.
  public var unquoted: JSONValue { stringValue.flatMap { Int64($0) }.map(JSONValue.int) ?? self }

  /// A whole number of seconds; zero for a negative one.
  public var seconds: Nanoseconds? {
    integer(clampedTo: 0...OutsideNumbers.largest / 1_000_000_000).map { .seconds($0) }
  }
}

/// A hash or a set of flags: 64 bits that nothing computes with, so `OutsideNumbers` does not apply. Written like `UInt64`.
public struct Bits64: FieldValue, Hashable {
  /// The bits.
  public var value: UInt64

  /// With these bits.
  public init(_ value: UInt64) { self.value = value }

  /// No bit set.
  public static var zeroValue: Bits64 { Bits64(0) }
  /// Whether it is `zeroValue`, which the binary format leaves out.
  public var isZero: Bool { value == 0 }
  /// Writes a number.
  public func write(to writer: inout JSONWriter) { writer.write(value) }
  /// Reads a whole number that is not negative.
  public mutating func read(from reader: inout JSONReader, at index: Int) {
    value.read(from: &reader, at: index)
    value = reader.unsigned(at: index) ?? value
  }
  /// A base-128 number.
  public static var wire: WireType { .varint }
  /// As `wire` says, without a key before it.
  public func write(to writer: inout BinaryWriter) { writer.varint(value) }
  /// Reads what `write(to:)` wrote; anything else is the reader's error.
  public mutating func read(from reader: inout BinaryReader) { value = reader.varint() }
  /// As the structural diff compares and shows it.
  public var tree: FieldTree { value.tree }
}
