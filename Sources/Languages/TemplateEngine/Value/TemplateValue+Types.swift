extension TemplateValue {
  /// An element of a string or of `bytes`.
  static func byte(_ byte: UInt8) -> TemplateValue { .sized(SizedInteger(.uint8, bits: UInt64(byte))) }

  /// `number` as a value of an integer type; nil for another type and where it does not fit.
  static func integer(_ number: Int128, as type: ValueType) -> TemplateValue? {
    if type == .int { return Int(exactly: number).map(TemplateValue.int) }
    guard case .sized(let kind) = type else { return Optional.none }
    let width: Int =
      switch kind {
      case .int8, .uint8: 8
      case .int16, .uint16: 16
      case .int32, .uint32: 32
      default: 64
      }
    let count: Int128 = 1 << width
    let lowest = kind.isSigned ? -count / 2 : 0
    guard number >= lowest, number < lowest + count else { return Optional.none }
    return .sized(SizedInteger(kind, bits: UInt64(truncatingIfNeeded: number)))
  }

  /// The value of an integer of any type.
  var wholeNumber: Int128? {
    switch self {
    case .int(let number): Int128(number)
    case .sized(let sized): sized.kind.isSigned ? Int128(sized.signed) : Int128(sized.bits)
    case .object(let number as JSONNumber): number.value.wholeNumber
    default: nil
    }
  }

  /// What messages call this value: `nil` or `a value of type string`.
  var typePhrase: String { isNil ? "nil" : "a value of type \(type)" }
}

extension ValueType {
  /// Whether a parameter of this type takes values of every type.
  var isUntyped: Bool { self == .any || self == .operand }

  /// What a parameter of this type receives for `value`; nil when it does not take it.
  func admit(_ value: TemplateValue) -> TemplateValue? {
    if value.isNil { return canBeNil ? TemplateValue.zero(of: self) : Optional.none }
    if isUntyped || value.type == self { return value }
    return value.numberAsValue.type == self ? value.numberAsValue : Optional.none
  }
}
