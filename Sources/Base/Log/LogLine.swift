internal import BaseEncoding

/// One line of the log before it is rendered.
public struct LogLine: Sendable {
  /// Seconds since the epoch, UTC.
  public var seconds: Int
  /// Milliseconds within the second, 0…999.
  public var milliseconds: Int
  /// How grave it is.
  public var level: LogLevel
  /// Dotted name of the component that logs, "client.alloc_runner" for example.
  public var module: String
  /// What happened, in words, without the facts that `fields` carry.
  public var message: String
  /// Key and value in the order given by the caller.
  public var fields: [(key: String, value: String)]

  /// Makes a record; `milliseconds` beyond 999 are the caller's mistake and are printed as they are.
  public init(
    seconds: Int, milliseconds: Int, level: LogLevel, module: String, message: String,
    fields: [(key: String, value: String)] = []
  ) {
    self.seconds = seconds
    self.milliseconds = milliseconds
    self.level = level
    self.module = module
    self.message = URLCredentials.redacted(in: message)
    self.fields = fields.map { ($0.key, URLCredentials.redacted(in: $0.value)) }
  }

  /// `2026-01-31T09:05:00.007Z [INFO]  client: message: key=value other="two words"`, without a newline.
  /// Control characters are escaped, so that nothing logged can forge a second line.
  public func renderedAsText() -> String {
    var line = "\(timestamp) [\(level.label)]"
    line += level.label.utf8.count == 4 ? "  " : " "
    line += "\(module): "
    line += escapingControls(message)
    if !fields.isEmpty {
      line += ":"
      for field in fields { line += " \(field.key)=\(quotedIfNeeded(field.value))" }
    }
    return line
  }

  /// One JSON object with `@timestamp`, `@level`, `@module`, `@message` and the fields, without a newline.
  public func renderedAsJSON() -> String {
    var line = "{\"@level\":\"\(level.label.lowercased())\",\"@message\":\(jsonString(message))"
    line += ",\"@module\":\(jsonString(module)),\"@timestamp\":\"\(timestamp)\""
    for field in fields { line += ",\(jsonString(field.key)):\(jsonString(field.value))" }
    return line + "}"
  }

  /// RFC 3339 in UTC with milliseconds.
  var timestamp: String {
    let days = Gregorian.day(of: Int64(seconds))
    let ofDay = seconds - Int(days) * 86400
    let date = Gregorian.date(days: days)
    return "\(zeroPadded(date.year, to: 4))-\(zeroPadded(date.month, to: 2))-\(zeroPadded(date.day, to: 2))T"
      + "\(zeroPadded(ofDay / 3600, to: 2)):\(zeroPadded(ofDay / 60 % 60, to: 2)):\(zeroPadded(ofDay % 60, to: 2))"
      + ".\(zeroPadded(milliseconds, to: 3))Z"
  }
}

private func escapingControls(_ text: String) -> String {
  guard text.utf8.contains(where: { $0 < 0x20 || $0 >= 0x7f }) else { return text }
  var result = ""
  for scalar in text.unicodeScalars {
    switch scalar {
    case "\n": result += "\\n"
    case "\r": result += "\\r"
    case "\t": result += "\\t"
    case "\u{0}"..."\u{1f}", "\u{7f}"..."\u{9f}":
      result += "\\x" + String(scalar.value + 0x100, radix: 16).dropFirst()
    case "\u{2028}"..."\u{202e}", "\u{2066}"..."\u{2069}":  // separate lines, or turn the direction of writing
      result += "\\u" + String(scalar.value, radix: 16)
    default: result.unicodeScalars.append(scalar)
    }
  }
  return result
}

private func quotedIfNeeded(_ value: String) -> String {
  let plain =
    !value.isEmpty
    && value.unicodeScalars.allSatisfy { $0.value > 0x20 && $0.value != 0x7f && $0 != "\"" && $0 != "=" }
  if plain { return escapingControls(value) }
  var quoted = "\""
  for character in escapingControls(value) { quoted += character == "\"" ? "\\\"" : String(character) }
  return quoted + "\""
}

private func jsonString(_ text: String) -> String {
  var result = "\""
  for scalar in text.unicodeScalars {
    switch scalar {
    case "\"": result += "\\\""
    case "\\": result += "\\\\"
    case _ where scalar.value < 0x20:
      result += "\\u" + String(scalar.value + 0x10000, radix: 16).dropFirst()
    default: result.unicodeScalars.append(scalar)
    }
  }
  return result + "\""
}
