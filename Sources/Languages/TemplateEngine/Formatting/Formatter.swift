/// `printf`: matches the directives of a format with the operands.
///
/// A format that does not fit its operands is no error. The output then holds a note such as `%!d(MISSING)`.
struct Formatter {
  private let operands: [TemplateValue]
  private var writer: ValueWriter
  /// The operand that is used next.
  private var position: Int = 0
  /// Whether the format has an explicit index; then it may leave operands unused.
  private var usesIndexes: Bool = false

  /// Throws only where a limit is exceeded.
  static func format(_ format: [UInt8], _ operands: [TemplateValue], _ limits: TemplateLimits) throws -> [UInt8] {
    var formatter = Formatter(operands: operands, writer: ValueWriter(limits))
    for piece in FormatString(format) {
      switch piece {
      case .text(let text): try formatter.writer.append(text)
      case .directive(let style, let steps, let hasVerb): try formatter.apply(style, steps, hasVerb: hasVerb)
      }
    }
    try formatter.noteUnusedOperands()
    return formatter.writer.bytes
  }

  private mutating func apply(_ written: FormatStyle, _ steps: [FormatString.Step], hasVerb: Bool) throws {
    var style = written
    var hasValidIndexes = true
    for step in steps {
      switch step {
      case .select(let number) where operands.indices.contains(number - 1):
        (position, usesIndexes) = (number - 1, true)
      case .select, .invalidIndex: (hasValidIndexes, usesIndexes) = (false, true)
      case .takeWidth:
        let width = takeSize()
        if width == nil { try writer.append("%!(BADWIDTH)") }
        style.width = abs(width ?? 0)
        if width ?? 0 < 0 { style.alignsLeft = true }
      case .takePrecision:
        style.precision = takeSize().flatMap { $0 < 0 ? nil : $0 }
        if style.precision == nil { try writer.append("%!(BADPREC)") }
      }
    }
    guard hasVerb else { return try writer.append("%!(NOVERB)") }
    guard style.verb != "%" else { return try writer.append("%") }
    guard hasValidIndexes else { return try writer.append("%!\(style.verb)(BADINDEX)") }
    guard let operand = takeOperand() else { return try writer.append("%!\(style.verb)(MISSING)") }
    try writer.write(operand, style)
  }

  private mutating func takeOperand() -> TemplateValue? {
    guard position < operands.count else { return Optional.none }
    position += 1
    return operands[position - 1]
  }

  /// The operand of a `*`; nil unless it is an integer of at most a million.
  private mutating func takeSize() -> Int? {
    guard let size = takeOperand()?.wholeNumber, size.magnitude <= 1_000_000 else { return nil }
    return Int(size)
  }

  private mutating func noteUnusedOperands() throws {
    guard !usesIndexes, position < operands.count else { return }
    for index in position..<operands.count {
      try writer.append(index == position ? "%!(EXTRA " : ", ")
      try writer.writeWithType(operands[index])
    }
    try writer.append(")")
  }
}
