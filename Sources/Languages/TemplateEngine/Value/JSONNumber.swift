/// A number in a secret: Go's `json.Number`, which is the number's text under a type of its own.
///
/// It prints, compares and converts as that text. Where Go would fail or print `%!d(…)`, its value is used.
final class JSONNumber: TemplateObject {
  let typeName: String = "json.Number"
  let text: ByteString

  init(_ text: ByteString) { self.text = text }

  var printed: ByteString? { text }

  private var integer: Int64? { NumberSyntax.integer(text.bytes, base: 10) }
  private var float: Double? { NumberSyntax.float(text.bytes, special: false) }

  /// An `int` if it is written as one and fits, and otherwise a float.
  var value: TemplateValue { integer.map { .int(Int($0)) } ?? float.map { .float($0) } ?? .string(text) }

  func serialized(as format: DataFormat) -> TemplateValue? { format == .json ? .object(self) : value }

  func member(_ name: ByteString) -> TemplateMember? {
    func method(_ type: ValueType, _ result: TemplateValue?) -> TemplateMember {
      .method(
        TemplateFunction(result: type) { _ in
          guard let result else { throw FunctionFailure("the number is no \(type)") }
          return result
        })
    }
    switch name {
    case "String": return method(.string, .string(text))
    case "Int64": return method(.sized(.int64), integer.map { .int64($0) })
    case "Float64": return method(.float, float.map { .float($0) })
    default: return nil
    }
  }
}

extension TemplateValue {
  var jsonNumber: JSONNumber? {
    if case .object(let number as JSONNumber) = self { number } else { nil }
  }

  /// The value, with a `JSONNumber` replaced by its text.
  var numberAsText: TemplateValue { jsonNumber.map { .string($0.text) } ?? self }

  /// The value, with a `JSONNumber` replaced by its `int` or float.
  var numberAsValue: TemplateValue { jsonNumber?.value ?? self }
}
