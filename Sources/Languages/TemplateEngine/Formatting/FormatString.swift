/// How one value is to be written: the verb, flags, width and precision of a `%` directive.
struct FormatStyle {
  var verb: Unicode.Scalar = "v"
  var width: Int = 0
  var precision: Int?
  /// `+`.
  var showsSign: Bool = false
  /// A space.
  var isSpaced: Bool = false
  /// `#`.
  var isAlternate: Bool = false
  /// `-`.
  var alignsLeft: Bool = false
  /// `0`.
  var padsWithZeros: Bool = false
  /// `%#v`.
  var showsSyntax: Bool = false
  /// `%+v`.
  var showsFieldNames: Bool = false
}

/// The pieces of a `printf` format, read without looking at the operands.
struct FormatString: Sequence, IteratorProtocol {
  enum Piece {
    case text(ArraySlice<UInt8>)
    /// `steps` select operands and must be carried out in order. Without `hasVerb` the format ended too early.
    case directive(FormatStyle, steps: [Step], hasVerb: Bool)
  }

  /// A part of a directive that concerns the operands.
  enum Step {
    /// `[n]`, counted from 1.
    case select(Int)
    /// An index that is malformed or not followed by `*` or the verb.
    case invalidIndex
    /// `*`.
    case takeWidth
    /// `.*`.
    case takePrecision
  }

  /// A width or precision above this ends the format.
  private static let largestNumber: Int = 10_000_000

  private var rest: ArraySlice<UInt8>
  /// Where the last `]` is, so that a format full of `[` is not searched again and again.
  private let lastBracket: Int

  init(_ format: [UInt8]) {
    rest = format[...]
    lastBracket = format.lastIndex(of: UInt8(ascii: "]")) ?? -1
  }

  mutating func next() -> Piece? {
    if rest.isEmpty { return nil }
    if take("%") { return directive() }
    return .text(take { $0 != UInt8(ascii: "%") })
  }

  private mutating func directive() -> Piece {
    let flags = take(while: "+ #-0".utf8.contains)
    func has(_ flag: Unicode.Scalar) -> Bool { flags.contains(UInt8(ascii: flag)) }
    var style = FormatStyle(
      showsSign: has("+"), isSpaced: has(" "), isAlternate: has("#"), alignsLeft: has("-"), padsWithZeros: has("0"))
    var steps: [Step] = []
    var endsWithIndex = takeIndex(into: &steps)
    if take("*") {
      steps.append(.takeWidth)
      endsWithIndex = false
    } else if let width = takeNumber() {
      style.width = width
      if endsWithIndex { steps.append(.invalidIndex) }
    }
    if rest.count > 1, take(".") {
      if endsWithIndex { steps.append(.invalidIndex) }
      endsWithIndex = takeIndex(into: &steps)
      if take("*") {
        steps.append(.takePrecision)
        endsWithIndex = false
      } else {
        style.precision = takeNumber() ?? 0
      }
    }
    if !endsWithIndex { _ = takeIndex(into: &steps) }
    guard !rest.isEmpty else { return .directive(style, steps: steps, hasVerb: false) }
    let (verb, length) = Runes.decode(rest, 0)
    rest.removeFirst(length)
    style.verb = Unicode.Scalar(verb) ?? "\u{FFFD}"
    if style.verb == "v" {
      swap(&style.showsSyntax, &style.isAlternate)
      swap(&style.showsFieldNames, &style.showsSign)
    }
    return .directive(style, steps: steps, hasVerb: true)
  }

  /// Reads `[…]` if it comes next, and says whether it held a number.
  private mutating func takeIndex(into steps: inout [Step]) -> Bool {
    guard take("[") else { return false }
    var index: Int?
    if lastBracket >= rest.startIndex, rest.count > 1 {
      let inside = take { $0 != UInt8(ascii: "]") }
      rest.removeFirst()
      if inside.allSatisfy(\.isDecimalDigit) { index = Int(String(decoding: inside, as: UTF8.self)) }
    }
    steps.append(index.map(Step.select) ?? .invalidIndex)
    return index != nil
  }

  private mutating func takeNumber() -> Int? {
    let digits = take(while: \.isDecimalDigit)
    if digits.isEmpty { return nil }
    if let number = Int(String(decoding: digits, as: UTF8.self)), number <= Self.largestNumber { return number }
    rest = rest.suffix(0)
    return nil
  }

  private mutating func take(_ character: Unicode.Scalar) -> Bool {
    rest.first == UInt8(ascii: character) && rest.popFirst() != nil
  }

  private mutating func take(while belongs: (UInt8) -> Bool) -> ArraySlice<UInt8> {
    let run = rest.prefix(while: belongs)
    rest.removeFirst(run.count)
    return run
  }
}
