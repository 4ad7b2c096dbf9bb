public import Codec

extension TemplateValue {
  /// What JSON numbers become.
  public enum JSONNumbers: Sendable {
    /// Integers stay integers (`int`) where they are written as such and fit into 64 bits; others become floats.
    case keepIntegers
    /// All become floats, as in Go's untyped decoding.
    case floats
  }

  /// Decodes one JSON value; white space may surround it. Of a repeated key the last value counts; an unpaired surrogate
  /// escape and broken UTF-8 become U+FFFD.
  /// - Throws: `FunctionFailure` with what was expected, what was found and where.
  public init(json bytes: some Sequence<UInt8>, numbers: JSONNumbers = .keepIntegers) throws {
    do {
      self.init(try JSON.decode(JSONValue.self, from: Self.valid(Array(bytes))), numbers: numbers)
    } catch {
      throw FunctionFailure(ByteString("invalid JSON: \(error)"))
    }
  }

  /// A JSON value as data of a template: objects become maps, and the order of their members is lost.
  public init(_ value: JSONValue, numbers: JSONNumbers = .keepIntegers) {
    switch value {
    case .null: self = .nil
    case .bool(let value): self = .bool(value)
    case .int(let value): self = numbers == .floats ? .float(Double(value)) : .int(Int(value))
    case .double(let value): self = .float(value)
    case .string(let value): self = .string(ByteString(value))
    case .array(let elements): self = .list(elements.map { TemplateValue($0, numbers: numbers) })
    case .object(let object):
      var entries: [ByteString: TemplateValue] = [:]
      for (key, value) in object.members { entries[ByteString(key)] = TemplateValue(value, numbers: numbers) }
      self = .map(entries)
    }
  }

  /// A JSON value whose numbers become Go's `json.Number`, as those of Vault's secrets do.
  /// - Parameter spelling: the same value with each number as the string of its digits; nil to write numbers the shortest way.
  public init(_ value: JSONValue, spelling: JSONValue?) {
    switch value {
    case .int, .double:
      let shortest: ByteString = (try? TemplateValue(value).json()) ?? "0"
      self = .object(JSONNumber(spelling?.stringValue.map { ByteString($0) } ?? shortest))
    case .array(let elements):
      var spellings: ArraySlice<JSONValue> = (spelling?.arrayValue ?? [])[...]
      self = .list(elements.map { TemplateValue($0, spelling: spellings.popFirst()) })
    case .object(let object):
      var entries: [ByteString: TemplateValue] = [:]
      for (key, value) in object.members { entries[ByteString(key)] = TemplateValue(value, spelling: spelling?[key]) }
      self = .map(entries)
    default: self.init(value)
    }
  }

  /// The text with U+FFFD for each byte that belongs to no UTF-8 sequence: templates work on bytes, JSON on text.
  private static func valid(_ bytes: [UInt8]) -> [UInt8] {
    guard !bytes.withUnsafeBytes({ String(validating: $0, as: UTF8.self) != nil }) else { return bytes }
    var out: [UInt8] = []
    var index = 0
    while index < bytes.count {
      let (rune, width) = Runes.decode(bytes, index)
      Runes.append(rune, to: &out)
      index += width
    }
    return out
  }
}
