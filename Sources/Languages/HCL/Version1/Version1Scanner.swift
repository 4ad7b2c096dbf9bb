internal import BaseEncoding

/// Reads the words, numbers and strings of HCL 1 from a file, and keeps track of the position.
struct Version1Scanner {
  private let source: SourceFile
  private(set) var position: SourcePosition = .start

  init(_ source: SourceFile) {
    self.source = source
    position.byte = TextEncoding.byteOrderMarkLength(source.bytes)
  }

  // MARK: Bytes

  /// The byte at `offset` from the position; nil past the end.
  func peek(_ offset: Int = 0) -> UInt8? {
    position.byte + offset < source.bytes.count ? source.bytes[position.byte + offset] : nil
  }

  func isAt(_ text: String) -> Bool { source.bytes[position.byte...].starts(with: text.utf8) }

  /// Consumes `text` if it comes next.
  mutating func accept(_ text: String) -> Bool {
    guard isAt(text) else { return false }
    for _ in text.utf8 { advance() }
    return true
  }

  @discardableResult
  private mutating func advance() -> UInt8? {
    guard let byte = peek() else { return nil }
    position.byte += 1
    if byte == UInt8(ascii: "\n") {
      position.line += 1
      position.column = 1
    } else if !UTF8.isContinuation(byte) {
      position.column += 1
    }
    return byte
  }

  private mutating func take(while matches: (UInt8) -> Bool) -> ArraySlice<UInt8> {
    let start = position.byte
    while let byte = peek(), matches(byte) { advance() }
    return source.bytes[start..<position.byte]
  }

  /// From `start` to the position.
  func range(from start: SourcePosition) -> SourceRange { SourceRange(file: source.name, start: start, end: position) }

  /// An error about the text from `start` to the position.
  func error(_ summary: String, _ detail: String, from start: SourcePosition? = nil) -> Diagnostic {
    Diagnostic(.error, summary, detail, subject: range(from: start ?? position))
  }

  /// An error if the next character only looks like a space, a quote or a hyphen.
  private var lookalike: Diagnostic? {
    guard peek() ?? 0 >= 0x80 else { return nil }
    return StrayText.lookalike(in: source, at: position.byte).map { error($0.title, $0.detail) }
  }

  /// Skips white space and comments. Line ends have no meaning in HCL 1.
  mutating func skipTrivia() throws(Diagnostic) {
    while true {
      _ = take { Self.isBlank($0) || $0 == UInt8(ascii: "\n") }
      let start = position
      if accept("#") || accept("//") {
        _ = take { $0 != UInt8(ascii: "\n") }
      } else if accept("/*") {
        let unclosed = error("Unclosed comment", "This comment has no closing \"*/\".", from: start)
        while !accept("*/") { if advance() == nil { throw unclosed } }
      } else if let lookalike {
        throw lookalike
      } else {
        return
      }
    }
  }

  private static func isBlank(_ byte: UInt8) -> Bool { " \t\r".utf8.contains(byte) }
  private static func isDigit(_ byte: UInt8) -> Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) }
  private static func isLetter(_ byte: UInt8) -> Bool {
    (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20) || byte == UInt8(ascii: "_") || byte >= 0x80
  }
  private static func isWordByte(_ byte: UInt8) -> Bool { isLetter(byte) || isDigit(byte) || "-.".utf8.contains(byte) }

  // MARK: Tokens

  /// A bare name, which may contain dots and dashes; nil if none comes next.
  mutating func word() -> String? {
    guard let first = peek(), Self.isLetter(first) else { return nil }
    return String(decoding: wordBytes(), as: UTF8.self)
  }

  private mutating func wordBytes(and other: UInt8? = nil) -> ArraySlice<UInt8> {
    let start: Int = position.byte
    while let byte = peek(), Self.isWordByte(byte) || byte == other, lookalike == nil { advance() }
    return source.bytes[start..<position.byte]
  }

  /// A decimal, hexadecimal (`0x1F`) or octal (`017`) number; nil if none comes next.
  mutating func number() throws(Diagnostic) -> Number? {
    guard let first = peek(isAt("-") ? 1 : 0), Self.isDigit(first) || first == UInt8(ascii: ".") else { return nil }
    let start = position
    let sign = accept("-") ? "-" : ""
    let digits = String(decoding: wordBytes(and: UInt8(ascii: "+")), as: UTF8.self).lowercased()
    let value: Number? =
      if digits.hasPrefix("0x") {
        Int(sign + digits.dropFirst(2), radix: 16).map { Number($0) }
      } else if digits.hasPrefix("0"), digits.utf8.allSatisfy(Self.isDigit) {
        Int(sign + digits, radix: 8).map { Number($0) }
      } else {
        Number(sign + (digits.hasPrefix(".") ? "0" : "") + digits)
      }
    guard let value else {
      throw error("Invalid number", "This is not a number. If it is text, put it in quotes.", from: start)
    }
    return value
  }

  /// A string in quotes; nil if none comes next. Everything from `${` to its closing brace is kept as written, including
  /// quotes and backslashes, unless another `$` escapes it.
  mutating func quotedString() throws(Diagnostic) -> String? {
    let start = position
    guard accept("\"") else { return nil }
    let unclosed = error("Unclosed string", "This string, or a \"${\" in it, is not closed.", from: start)
    var bytes: [UInt8] = []
    var openBraces = 0
    while let byte = advance() {
      switch Unicode.Scalar(byte) {
      case "{" where openBraces > 0: openBraces += 1
      case "}" where openBraces > 0: openBraces -= 1
      case _ where openBraces > 0: break
      case "$" where isAt("{") && bytes.last != UInt8(ascii: "$"):
        advance()
        bytes += "${".utf8
        openBraces = 1
        continue
      case "\"": return String(decoding: bytes, as: UTF8.self).withoutTemplateEscapes
      case "\n":
        var unclosed: Diagnostic = unclosed
        unclosed.detail += StrayText.curlyQuoteHint(source.bytes[start.byte..<position.byte])
        throw unclosed
      case "\\":
        bytes += try escape()
        continue
      default: break
      }
      bytes.append(byte)
    }
    throw unclosed
  }

  private static let simpleEscapes: [Unicode.Scalar: UInt8] = [
    "a": 7, "b": 8, "t": 9, "n": 10, "v": 11, "f": 12, "r": 13, "\"": 0x22, "\\": 0x5C,
  ]

  /// The bytes that the escape sequence after a backslash stands for.
  private mutating func escape() throws(Diagnostic) -> [UInt8] {
    let start = position
    let letter = Unicode.Scalar(peek() ?? 0)
    if !("0"..."7").contains(letter) { advance() }
    if let byte = Self.simpleEscapes[letter] { return [byte] }
    switch letter {
    case "0"..."7": if let byte = code(digits: 3, radix: 8).flatMap({ UInt8(exactly: $0) }) { return [byte] }
    case "x": if let byte = code(digits: 2, radix: 16).flatMap({ UInt8(exactly: $0) }) { return [byte] }
    case "u", "U":
      if let scalar = code(digits: letter == "u" ? 4 : 8, radix: 16).flatMap({ Unicode.Scalar($0) }) {
        return Array(String(scalar).utf8)
      }
    default: break
    }
    throw error("Unknown escape", "To get a backslash, write two of them.", from: start)
  }

  private mutating func code(digits count: Int, radix: Int) -> UInt32? {
    let end = position.byte + count
    var remaining = count
    let digits = take {
      remaining -= 1
      return remaining >= 0 && (Self.isDigit($0) || Self.isLetter($0))
    }
    return position.byte == end ? UInt32(String(decoding: digits, as: UTF8.self), radix: radix) : nil
  }

  /// The text of a heredoc; nil if none comes next. With `<<-`, the indentation of the closing marker is removed from the
  /// lines, provided that all of them have it.
  mutating func heredoc() throws(Diagnostic) -> String? {
    let start = position
    guard accept("<<") else { return nil }
    let removesIndentation = accept("-")
    let marker = take(while: Self.isWordByte)
    let unclosed = error(
      "Unclosed heredoc", "A heredoc starts with <<NAME and a line end, and ends with NAME alone on a line.",
      from: start)
    guard !marker.isEmpty, accept("\n") || accept("\r\n") else { throw unclosed }
    var lines: [ArraySlice<UInt8>] = []
    while peek() != nil {
      let line = take { $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r") }
      let indentation = line.prefix(while: Self.isBlank)
      if line.dropFirst(indentation.count) == marker {
        let isIndented = removesIndentation && lines.allSatisfy { $0.starts(with: indentation) }
        let text = lines.flatMap { Array($0.dropFirst(isIndented ? indentation.count : 0)) + [UInt8(ascii: "\n")] }
        return String(decoding: text, as: UTF8.self).withoutTemplateEscapes
      }
      lines.append(line)
      if !accept("\r\n") { advance() }
    }
    throw unclosed
  }
}

extension String {
  /// `$${` as `${` and `%%{` as `%{`. HCL 1 has no such escapes, but agent files written as HCL 2 rely on them.
  var withoutTemplateEscapes: String { replacing("$${", with: "${").replacing("%%{", with: "%{") }
}
