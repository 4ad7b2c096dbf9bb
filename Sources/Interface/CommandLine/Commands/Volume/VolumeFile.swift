internal import Codec
internal import HCL

/// A volume specification of either type: HCL, or the same attributes and blocks as JSON.
struct VolumeFile {
  let name: String
  let bytes: [UInt8]

  private var source: SourceFile { SourceFile(name: name, bytes: bytes) }

  /// - Parameter path: "-" for standard input.
  init(_ path: String) throws { self.init(try LocalFile.read(path), name: path == "-" ? "standard input" : path) }

  init(_ bytes: [UInt8], name: String) { (self.bytes, self.name) = (bytes, name) }

  var type: VolumeType {
    get throws {
      // A syntax error shows under any schema. The other mistakes are left to the schema of the type.
      let parsed = BodyDecoder.decodeVersion1(source, schema: BlockSchema([string("type", "Type")], open: true))
      let text: String? = parsed.result["Type"]?.stringValue
      if text == nil { try requireNoErrors(parsed.diagnostics) }
      guard let type = VolumeType(rawValue: text?.lowercased() ?? "") else {
        throw CommandFailure("\(name): type must be \"csi\" or \"host\"" + (text.map { ", not \"\($0)\"" } ?? ""))
      }
      return type
    }
  }

  /// The file in the API's JSON, with `capacities` turned from text such as "10GiB" into bytes.
  func decode<Value: FieldValue>(_ type: Value.Type, schema: BlockSchema, capacities: [String]) throws -> Value {
    let parsed = BodyDecoder.decodeVersion1(source, schema: schema)
    try requireNoErrors(parsed.diagnostics)
    var object: JSONObject = parsed.result
    for key in capacities {
      guard let text = object[key]?.stringValue else { continue }
      guard let bytes = text.isEmpty ? 0 : ByteSize.parse(text) else {
        throw CommandFailure("\(name): \"\(text)\" is not a capacity such as \"10GiB\" or \"500MB\"")
      }
      object[key] = .int(bytes)
    }
    return try CommandFailure.wrapping("\(name) is not a volume specification") {
      try JSON.decode(type, from: JSON.encode(object))
    }
  }

  private func requireNoErrors(_ diagnostics: [Diagnostic]) throws {
    let errors: [Diagnostic] = diagnostics.filter { $0.severity == .error }
    guard errors.isEmpty else { throw CommandFailure(DiagnosticRenderer([source]).render(errors)) }
  }
}
