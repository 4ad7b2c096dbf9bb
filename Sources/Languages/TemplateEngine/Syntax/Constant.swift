/// A constant in a template. Numbers are untyped: they take the type of the parameter that they are passed to.
enum Constant: Sendable {
  /// A string, a Boolean or `nil`.
  case typed(TemplateValue)
  /// Written as an integer or a character; lies between `Int64.min` and `UInt64.max`.
  case integer(Int128)
  case real(Double)
  case complex(real: Double, imaginary: Double)

  /// Reads an integer, floating-point, imaginary or complex constant; nil when it is malformed or out of range.
  init?(number text: [UInt8]) {
    if text.last == UInt8(ascii: "i") {
      let parts = Array(text.dropLast())
      // The sign that separates the two parts is the last one that does not belong to an exponent.
      let split =
        parts.indices.dropFirst().last { "+-".utf8.contains(parts[$0]) && !"ep".utf8.contains(parts[$0 - 1] | 0x20) }
        ?? 0
      guard let real = split == 0 ? 0 : NumberSyntax.float(Array(parts[..<split])),
        let imaginary = NumberSyntax.float(Array(parts[split...]))
      else { return nil }
      self = .complex(real: real, imaginary: imaginary)
    } else if let signed = NumberSyntax.integer(text) {
      self = .integer(Int128(signed))
    } else if let unsigned = NumberSyntax.unsigned(text) {
      self = .integer(Int128(unsigned))
    } else if text.contains(where: ".eEpP".utf8.contains), let real = NumberSyntax.float(text) {
      self = .real(real)
    } else {
      return nil
    }
  }

  /// The constant as a value of `type`, nil when that type cannot represent it.
  func value(as type: ValueType) -> TemplateValue? {
    switch (self, type) {
    case (.typed(let value), _): return type.admit(value)
    case (.integer, .any), (.integer, .operand): return value(as: .int)
    case (.real(let real), .any), (.real(let real), .operand): return .float(real)
    case (.complex(let real, let imaginary), .any), (.complex(let real, let imaginary), .operand),
      (.complex(let real, let imaginary), .complex):
      return .complex(real: real, imaginary: imaginary)
    case (.complex(let real, let imaginary), _):
      return imaginary == 0 ? Constant.real(real).value(as: type) : Optional.none
    case (.real(let real), .float): return .float(real)
    case (.real(let real), _): return Int128(exactly: real).flatMap { Constant.integer($0).value(as: type) }
    case (.integer(let whole), .float): return .float(Double(whole))
    case (.integer(let whole), _): return TemplateValue.integer(whole, as: type)
    }
  }
}
