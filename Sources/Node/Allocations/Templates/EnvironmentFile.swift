internal import Workload

/// Reads the file of a `template` with `env = true`, by the grammar that Nomad documents for it.
///
/// Each line is `NAME=value`, optionally after `export`. A value is any sequence of unquoted text, single-quoted text, which is
/// taken literally, and double-quoted text with the escapes of JSON. Outside of quotes `#` begins a comment, and white space
/// around the value is dropped.
enum EnvironmentFile {
  private typealias Bytes = ArraySlice<UInt8>

  /// - Throws: `.invalid` with the line's number. The line itself is never quoted, because it may hold a secret.
  static func parse(_ text: String) throws(ClientError) -> [String: String] {
    var result: [String: String] = [:]
    let lines = Array(text.utf8).split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    for (index, untrimmed) in lines.enumerated() {
      let line = trimming(untrimmed)
      if line.isEmpty || line.first == UInt8(ascii: "#") { continue }
      do throws(ClientError) {
        guard let equals = line.firstIndex(of: UInt8(ascii: "=")) else {
          throw ClientError(.invalid, "it has no \"=\"; write NAME=value, and use toJSON for a value of several lines")
        }
        let key = try name(line[..<equals])
        result[key] = String(decoding: try value(trimming(line[(equals + 1)...])), as: UTF8.self)
      } catch {
        throw ClientError(.invalid, "line \(index + 1): \(error.message)")
      }
    }
    return result
  }

  private static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || (0x09...0x0D).contains(byte) }

  private static func trimming(_ bytes: Bytes) -> Bytes {
    var rest = bytes.drop(while: isSpace)
    while let last = rest.last, isSpace(last) { rest.removeLast() }
    return rest
  }

  private static func name(_ bytes: Bytes) throws(ClientError) -> String {
    var rest = trimming(bytes)
    if rest.starts(with: "export ".utf8) { rest = trimming(rest.dropFirst(7)) }
    let name = String(decoding: rest, as: UTF8.self)
    guard !name.isEmpty, name.allSatisfy({ $0.isLetter || $0.isNumber || "_./-".contains($0) }) else {
      throw ClientError(
        .invalid, "the name before \"=\" must consist of letters, digits, \"_\", \".\", \"/\" and \"-\"")
    }
    return name
  }

  private static func value(_ bytes: Bytes) throws(ClientError) -> [UInt8] {
    var result: [UInt8] = []
    // The length of the value without the unquoted white space at its end.
    var significant = 0
    var rest = bytes
    while let byte = rest.popFirst(), byte != UInt8(ascii: "#") {
      let isQuote = byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'")
      // A lone quote inside of unquoted text is an ordinary character, as in: it's
      if isQuote, rest.startIndex == bytes.startIndex + 1 || rest.contains(byte) {
        try appendQuoted(&rest, until: byte, to: &result)
      } else {
        result.append(byte)
      }
      if !isSpace(byte) { significant = result.count }
    }
    guard !result.contains(0) else {
      throw ClientError(.invalid, "the value has a NUL character, which no variable can")
    }
    return Array(result[..<significant])
  }

  private static func appendQuoted(_ rest: inout Bytes, until quote: UInt8, to result: inout [UInt8])
    throws(ClientError)
  {
    while let byte = rest.popFirst() {
      if byte == quote { return }
      if byte == UInt8(ascii: "\\"), quote == UInt8(ascii: "\"") {
        result += UTF8.encode(try escaped(&rest)).map { Array($0) } ?? []
      } else {
        result.append(byte)
      }
    }
    throw ClientError(.invalid, "the value has an opening quote but no closing one; write it with toJSON")
  }

  /// The character that the text after a backslash stands for.
  private static func escaped(_ rest: inout Bytes) throws(ClientError) -> Unicode.Scalar {
    let letter = Unicode.Scalar(rest.popFirst() ?? 0)
    switch letter {
    case "\"", "\\", "/", "'", "$", "`": return letter
    case "b": return "\u{8}"
    case "f": return "\u{C}"
    case "n": return "\n"
    case "r": return "\r"
    case "t": return "\t"
    case "u":
      var code = try codeUnit(&rest)
      if (0xD800...0xDBFF).contains(code), rest.starts(with: "\\u".utf8) {
        rest = rest.dropFirst(2)
        let low = try codeUnit(&rest)
        if (0xDC00...0xDFFF).contains(low) { code = 0x10000 + (code - 0xD800) * 0x400 + (low - 0xDC00) }
      }
      guard let scalar = Unicode.Scalar(code) else {
        throw ClientError(.invalid, "the value has half a surrogate pair")
      }
      return scalar
    default:
      throw ClientError(
        .invalid, "the value has an escape that JSON does not; double the backslash or use single quotes")
    }
  }

  private static func codeUnit(_ rest: inout Bytes) throws(ClientError) -> UInt32 {
    let digits = rest.prefix(4).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
    guard digits.count == 4 else { throw ClientError(.invalid, "\\u in the value needs four hexadecimal digits") }
    rest = rest.dropFirst(4)
    return digits.reduce(0) { $0 * 16 + UInt32($1) }
  }
}
