/// What can stand under a field number: an element, an optional one, or a list of them.
protocol WireField {
  func write(_ tag: Int, to writer: inout WireWriter)
  static func read(_ tag: Int, from reader: WireReader) throws(WireError) -> Self
}

/// What is written as one number or one run of bytes. A missing number reads as zero, and missing text as empty.
protocol WireElement: WireField {
  static func read(_ content: WireContent) throws(WireError) -> Self
}

extension WireElement {
  static func read(_ tag: Int, from reader: WireReader) throws(WireError) -> Self { try read(reader.last(tag)) }
}

/// Nil is left out.
extension Optional: WireField where Wrapped: WireElement {
  func write(_ tag: Int, to writer: inout WireWriter) { self?.write(tag, to: &writer) }

  static func read(_ tag: Int, from reader: WireReader) throws(WireError) -> Self {
    let content = reader.last(tag)
    if case .missing = content { return nil }
    return try Wrapped.read(content)
  }
}

/// The field is repeated for each element.
extension Array: WireField where Element: WireElement {
  func write(_ tag: Int, to writer: inout WireWriter) {
    for element in self { element.write(tag, to: &writer) }
  }

  static func read(_ tag: Int, from reader: WireReader) throws(WireError) -> Self {
    try reader.all(tag).map { content throws(WireError) in try Element.read(content) }
  }
}

extension UInt8: WireElement {}
extension UInt16: WireElement {}
extension UInt32: WireElement {}
extension UInt64: WireElement {}
extension Int32: WireElement {}
extension Int64: WireElement {}

extension WireElement where Self: FixedWidthInteger {
  /// Signed numbers are folded so that small negative ones stay short.
  func write(_ tag: Int, to writer: inout WireWriter) {
    guard Self.isSigned else { return writer.field(tag, number: UInt64(self)) }

    let wide = Int64(self)
    writer.field(tag, number: UInt64(bitPattern: (wide << 1) ^ (wide >> 63)))
  }

  static func read(_ content: WireContent) throws(WireError) -> Self {
    let number = try content.asNumber()
    let unfolded = Int64(bitPattern: number >> 1) ^ -Int64(bitPattern: number & 1)

    guard let value = isSigned ? Self(exactly: unfolded) : Self(exactly: number) else {
      throw WireError(problem: "a number above \(bitWidth) bits")
    }
    return value
  }
}

extension WireElement where Self: RawRepresentable, RawValue: WireElement {
  func write(_ tag: Int, to writer: inout WireWriter) { rawValue.write(tag, to: &writer) }

  static func read(_ content: WireContent) throws(WireError) -> Self {
    guard let value = Self(rawValue: try RawValue.read(content)) else { throw WireError(problem: "an unknown value") }
    return value
  }
}

extension Bool: WireElement {
  func write(_ tag: Int, to writer: inout WireWriter) { writer.field(tag, number: self ? 1 : 0) }

  static func read(_ content: WireContent) throws(WireError) -> Self { try content.asNumber() != 0 }
}

extension String: WireElement {
  func write(_ tag: Int, to writer: inout WireWriter) { writer.field(tag, bytes: utf8) }

  static func read(_ content: WireContent) throws(WireError) -> Self {
    String(decoding: try content.asBytes(), as: UTF8.self)
  }
}

/// One run of bytes, where an array of them would be a repeated number.
extension ArraySlice<UInt8>: WireField, WireElement {
  func write(_ tag: Int, to writer: inout WireWriter) { writer.field(tag, bytes: self) }

  static func read(_ content: WireContent) throws(WireError) -> Self { try content.asBytes() }
}
