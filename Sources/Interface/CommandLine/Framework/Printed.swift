/// Text that is safe to print: nothing in it that came from a job, a task or a server can act on the terminal or begin a line.
///
/// The literal parts of a string literal are kept. Whatever is interpolated, and every `String`, is escaped.
struct Printed: Sendable, Equatable, ExpressibleByStringInterpolation {
  struct StringInterpolation: StringInterpolationProtocol {
    var text: String = ""

    init(literalCapacity: Int, interpolationCount: Int) {}

    mutating func appendLiteral(_ literal: String) { text += literal }

    mutating func appendInterpolation(_ value: some Any) {
      switch value {
      case let printed as Printed: text += printed.text
      case let failure as CommandFailure: text += failure.description
      case let error as any Error: text += Printed(message: "\(error)").text
      default: text += Printed(String(describing: value)).text
      }
    }
  }

  private(set) var text: String

  init(stringLiteral literal: String) { text = literal }
  init(stringInterpolation: StringInterpolation) { text = stringInterpolation.text }

  /// One line: line feeds are escaped too.
  @_disfavoredOverload init(_ line: String) { text = Self.escaped(line) { $0 == "\t" } }

  /// One line for each element.
  init(list: [String]) { self = list.map { Printed($0) }.joined(separator: "\n") }

  /// Text that has lines of its own, such as JSON, a policy or the end of a log.
  init(lines: String) { text = Self.escaped(lines) { $0 == "\t" || $0 == "\n" } }

  /// An error or a warning, which may have several lines. A line feed between quotation marks is part of a name.
  init(message: String) {
    var isQuoted: Bool = false
    text = Self.escaped(message) { scalar in
      if scalar == "\"" { isQuoted.toggle() }
      return scalar == "\t" || scalar == "\n" && !isQuoted
    }
  }

  var isEmpty: Bool { text.isEmpty }

  /// Its lines, without their line feeds.
  var lines: [Printed] {
    text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false).map {
      Printed(stringLiteral: String(decoding: $0, as: UTF8.self))
    }
  }

  static func + (left: Printed, right: Printed) -> Printed { "\(left)\(right)" }
  static func += (left: inout Printed, right: Printed) { left.text += right.text }

  /// Control characters, what separates lines, and what turns the direction of writing, which lets a name read as another.
  static func isHarmful(_ scalar: Unicode.Scalar) -> Bool {
    switch scalar.value {
    case 0..<0x20, 0x7F...0x9F, 0x2028...0x202E, 0x2066...0x2069: true
    default: false
    }
  }

  /// Writes harmful characters as JSON does: `\n`, `\u001b`.
  /// - Parameter keeps: sees every quotation mark and every harmful character, in order.
  private static func escaped(_ text: String, keeps: (Unicode.Scalar) -> Bool) -> String {
    let bytes = text.utf8Span.span
    let scalars = text.unicodeScalars
    var result = ""
    var copied = text.startIndex

    for offset in bytes.indices {
      // Printable ASCII is harmless, and a byte that begins with the bits 10 only continues a character.
      let byte = bytes[offset]
      guard byte < 0x20 || byte == 0x22 || byte == 0x7F || byte >= 0xC0 else { continue }

      let index = text.utf8.index(text.startIndex, offsetBy: offset)
      let scalar = byte < 0x80 ? Unicode.Scalar(byte) : scalars[index]
      if keeps(scalar) || !isHarmful(scalar) { continue }
      result.unicodeScalars.append(contentsOf: scalars[copied..<index])
      result += scalar == "\n" ? "\\n" : "\\u" + String(scalar.value + 0x10000, radix: 16).dropFirst()
      copied = scalars.index(after: index)
    }

    if result.isEmpty { return text }
    result.unicodeScalars.append(contentsOf: scalars[copied...])
    return result
  }
}

extension [Printed] {
  func joined(separator: Printed) -> Printed { Printed(stringLiteral: map(\.text).joined(separator: separator.text)) }
}
