/// A list's position as it travels in the `X-Nomad-NextToken` header. Names may hold anything, a header may not: control
/// characters, spaces and the percent sign are percent-encoded.
enum PageToken {
  static func encode(_ key: String) -> String {
    var token: String = ""
    for scalar in key.unicodeScalars {
      guard scalar.properties.generalCategory == .control || scalar == " " || scalar == "%" else {
        token.unicodeScalars.append(scalar)
        continue
      }
      for byte in scalar.utf8 { token += (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true) }
    }
    return token
  }

  /// A percent sign without two hexadecimal digits stands for itself.
  static func decode(_ token: String) -> String {
    var key: [UInt8] = []
    var rest: ArraySlice<UInt8> = Array(token.utf8)[...]
    while let byte = rest.popFirst() {
      let digits: [Int] = rest.prefix(2).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
      if byte == UInt8(ascii: "%"), digits.count == 2 {
        key.append(UInt8(digits[0] * 16 + digits[1]))
        rest.removeFirst(2)
      } else {
        key.append(byte)
      }
    }
    return String(decoding: key, as: UTF8.self)
  }
}
