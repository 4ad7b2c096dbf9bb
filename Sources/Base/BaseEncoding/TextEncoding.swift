/// Recognizes text files that are not the UTF-8 that every reader expects, so that an error can name the cause.
public enum TextEncoding {
  /// The length of the UTF-8 byte order mark at the start of `bytes`: 3, or 0 without one.
  public static func byteOrderMarkLength(_ bytes: [UInt8]) -> Int { bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0 }

  /// An explanation if the text is UTF-16 or UTF-32, judged by its byte order mark or by the zero bytes of its first
  /// characters.
  public static func wideEncodingProblem(_ bytes: [UInt8]) -> String? {
    let zeros: [Bool] = bytes.prefix(4).map { $0 == 0 }
    let name: String
    if bytes.starts(with: [0xFF, 0xFE, 0, 0]) || bytes.starts(with: [0, 0, 0xFE, 0xFF]) {
      name = "UTF-32"
    } else if bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF])
      || zeros == [false, true, false, true] || zeros == [true, false, true, false]
    {
      name = "UTF-16"
    } else {
      return nil
    }
    return "the text is \(name): save it as UTF-8"
  }

  /// An explanation if lines end in a carriage return alone, which would make one line of the whole text.
  public static func lineEndProblem(_ bytes: [UInt8]) -> String? {
    var text: ArraySlice<UInt8> = bytes[...]
    while text.last == 0x0D || text.last == 0x0A { text.removeLast() }
    guard !text.contains(0x0A), text.contains(0x0D) else { return nil }
    return "the text has CR line ends (carriage return alone): save it with LF or CR LF line ends"
  }

  /// An explanation if the text is not well-formed UTF-8. It gives the line and quotes nothing, as files may hold secrets.
  public static func utf8Problem(_ bytes: [UInt8]) -> String? {
    do throws(UTF8.ValidationError) {
      _ = try UTF8Span(validating: bytes.span)
      return nil
    } catch {
      let line: Int = bytes[..<error.byteOffsets.lowerBound].count { $0 == 0x0A } + 1
      return "line \(line) is not valid UTF-8: \(singleByteAdvice)"
    }
  }

  /// The name of the character at `offset` and what to write instead, if it is one that word processors and web pages put in the
  /// place of a space, a quote or a hyphen, or one that can't be seen.
  public static func lookalike(in bytes: [UInt8], at offset: Int) -> String? {
    guard let scalar = UTF8.firstScalar(of: bytes.dropFirst(offset)) else { return nil }
    let found: (name: String, advice: String)
    switch scalar.value {
    case 0xA0, 0x2007, 0x202F: found = ("a no-break space", "write a plain space")
    case 0x2000...0x200A, 0x205F, 0x3000: found = ("a typographic space", "write a plain space")
    case 0xAD, 0x200B...0x200F, 0x2060, 0xFEFF: found = ("an invisible character", "remove it")
    case 0x2018...0x201F, 0xAB, 0xBB: found = ("a curly quote", "write a straight double quote")
    case 0x2010...0x2015, 0x2212: found = ("a typographic dash", "write a hyphen")
    default: return nil
    }
    let digits: String = String(scalar.value, radix: 16, uppercase: true)
    return "\(found.name) (U+\(String(repeating: "0", count: 4 - digits.count))\(digits); \(found.advice))"
  }

  /// The line and column of the byte at `offset`, as an editor counts them.
  public static func place(in bytes: [UInt8], at offset: Int) -> String {
    let lines: [ArraySlice<UInt8>] = bytes.prefix(offset).split(separator: 0x0A, omittingEmptySubsequences: false)
    return "line \(lines.count), column \((lines.last ?? []).count { !UTF8.isContinuation($0) } + 1)"
  }

  /// What to do about bytes that are not UTF-8.
  public static let singleByteAdvice: String = "if the text is Latin-1 or Windows-1252, save it as UTF-8"
}

extension UTF8 {
  /// The scalar with which `bytes` begin; nil if they are empty or begin with no well-formed sequence. `width` gives its length.
  package static func firstScalar(of bytes: ArraySlice<UInt8>) -> Unicode.Scalar? {
    var parser = ForwardParser()
    var iterator = bytes.makeIterator()
    guard case .valid(let sequence) = parser.parseScalar(from: &iterator) else { return nil }
    return decode(sequence)
  }
}
