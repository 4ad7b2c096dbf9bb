/// A position in a template's text, with the reading steps that need no knowledge of the grammar.
struct Cursor {
  let source: SourceText
  private let opening: [UInt8]
  private let closing: [UInt8]
  var offset: Int = 0
  /// Whether the last action ended with a trim marker.
  private var trimsNextText: Bool = false

  /// Empty delimiters stand for `{{` and `}}`.
  init(_ source: SourceText, opening: ByteString, closing: ByteString) {
    self.source = source
    self.opening = opening.isEmpty ? Array("{{".utf8) : opening.bytes
    self.closing = closing.isEmpty ? Array("}}".utf8) : closing.bytes
  }

  var isAtEnd: Bool { offset >= source.bytes.count }

  /// The byte `distance` bytes ahead; 0 outside the text.
  func peek(_ distance: Int = 0) -> UInt8 {
    source.bytes.indices.contains(offset + distance) ? source.bytes[offset + distance] : 0
  }

  func sees(_ character: Unicode.Scalar) -> Bool { peek() == UInt8(ascii: character) }

  private func sees(_ text: some Sequence<UInt8>, at position: Int) -> Bool {
    source.bytes.dropFirst(position).starts(with: text)
  }

  /// Advances over `text` if it comes next.
  mutating func take(_ text: String) -> Bool {
    guard sees(text.utf8, at: offset) else { return false }
    offset += text.utf8.count
    return true
  }

  /// Advances over white space and says whether there was any.
  @discardableResult
  mutating func skipSpace() -> Bool {
    let start = offset
    while peek().isTemplateSpace { offset += 1 }
    return offset > start
  }

  /// Advances to the next occurrence of `text`, or to the end.
  mutating func seek(_ text: [UInt8]) {
    while !isAtEnd, peek() != text.first || !sees(text, at: offset) { offset += 1 }
  }

  // MARK: Delimiters

  /// Advances to the next action and returns the text before it, less what trim markers remove.
  mutating func takeText() -> Range<Int> {
    var start = offset
    seek(opening)
    var end = offset
    while trimsNextText, start < end, source.bytes[start].isTemplateSpace { start += 1 }
    while opensWithTrimMarker, start < end, source.bytes[end - 1].isTemplateSpace { end -= 1 }
    return start..<end
  }

  private var opensWithTrimMarker: Bool {
    peek(opening.count) == UInt8(ascii: "-") && peek(opening.count + 1).isTemplateSpace
  }

  private var closesWithTrimMarker: Bool { sees("-") && peek(-1).isTemplateSpace && sees(closing, at: offset + 1) }

  /// Advances over the opening delimiter at which `takeText` stopped, and over its trim marker.
  mutating func enterAction() {
    offset += opening.count + (opensWithTrimMarker ? 2 : 0)
  }

  var seesActionEnd: Bool { closesWithTrimMarker || sees(closing, at: offset) }

  /// Advances over white space and the closing delimiter, which must come next.
  mutating func leaveAction() throws(TemplateError) {
    skipSpace()
    guard seesActionEnd else { throw expected(Quoting.quoted(closing)) }
    trimsNextText = closesWithTrimMarker
    offset += closing.count + (trimsNextText ? 1 : 0)
  }

  /// Advances over the rest of the action if it is a comment.
  mutating func takeComment() throws(TemplateError) -> Bool {
    let start = offset
    guard take("/*") else { return false }
    seek(Array("*/".utf8))
    guard take("*/") else { throw error("this comment has no closing */", at: start) }
    if peek().isTemplateSpace, peek(1) == UInt8(ascii: "-") { offset += 1 }
    guard seesActionEnd else { throw expected(Quoting.quoted(closing) + " directly after the comment") }
    try leaveAction()
    return true
  }

  // MARK: Words

  /// Advances over letters, digits and underscores.
  mutating func takeName() -> ByteString {
    let start = offset
    while !isAtEnd {
      let (rune, width) = peek() < 0x80 ? (UInt32(peek()), 1) : Runes.decode(source.bytes, offset)
      guard rune == 0x5F || Runes.isLetter(rune) || Runes.isDigit(rune) else { break }
      offset += width
    }
    return ByteString(bytes: source.bytes[start..<offset])
  }

  /// Advances over any number of `.name`.
  mutating func takePath() -> [ByteString] {
    var path: [ByteString] = []
    while sees("."), !peek(1).isDecimalDigit, !seesActionEnd {
      offset += 1
      let name = takeName()
      if name.isEmpty {
        offset -= 1
        break
      }
      path.append(name)
    }
    return path
  }

  /// Reads a string, character or number constant; nil when none starts here.
  mutating func takeConstant() throws(TemplateError) -> Constant? {
    let start = offset
    if let text = try takeString() { return .typed(.string(text)) }
    if sees("'") {
      guard let rune = Unquoting.character(try takeQuoted()) else {
        throw error("a character constant must hold one character or escape sequence", at: start)
      }
      return .integer(Int128(rune))
    }
    guard peek().isDecimalDigit || sees("+") || sees("-") || sees(".") && peek(1).isDecimalDigit else { return nil }
    repeat { offset += 1 } while (peek().digit(radix: 36) != nil || "_.+-".utf8.contains(peek())) && !seesActionEnd
    guard let number = Constant(number: Array(source.bytes[start..<offset])) else {
      throw error(source.excerpt(start..<offset) + " is not a valid number, or is out of range", at: start)
    }
    return number
  }

  /// Reads a string in double quotes or backquotes; nil when none starts here.
  mutating func takeString() throws(TemplateError) -> ByteString? {
    let start = offset
    if sees("`") { return ByteString(bytes: try takeQuoted().filter { $0 != 0x0D }) }
    guard sees("\"") else { return nil }
    guard let text = Unquoting.string(try takeQuoted()) else {
      throw error("this string has an invalid escape sequence; write \\\\ for a backslash", at: start)
    }
    return ByteString(bytes: text)
  }

  /// Advances over a quoted constant and returns what is between its quotes.
  private mutating func takeQuoted() throws(TemplateError) -> [UInt8] {
    let (start, quote, isRaw) = (offset, peek(), sees("`"))
    offset += 1
    while peek() != quote {
      if !isRaw, sees("\\") { offset += 1 }
      guard !isAtEnd, isRaw || peek() != .newline else {
        throw error("this constant has no closing " + ByteString(bytes: [quote]), at: start)
      }
      offset += 1
    }
    offset += 1
    return Array(source.bytes[(start + 1)..<(offset - 1)])
  }

  // MARK: Errors

  func error(_ problem: ByteString, at position: Int) -> TemplateError {
    .syntax(source.message(problem, at: position))
  }

  /// The error for finding something other than `wanted` at the current position.
  func expected(_ wanted: ByteString) -> TemplateError {
    let found: ByteString =
      isAtEnd
      ? "the end of the template"
      : Quoting.quoted(seesActionEnd ? closing : Runes.encode([Runes.decode(source.bytes, offset).rune]))
    return error("expected " + wanted + ", found " + found, at: offset)
  }
}
