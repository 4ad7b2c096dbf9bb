internal import Codec
internal import HCL
internal import HCLSchema

/// What a user has written down for a command in a file: HCL as a schema says, or the API's JSON.
enum SpecificationFile {
  /// - Parameters:
  ///   - what: what the file is to be, for errors: `a variable specification`.
  ///   - format: `hcl` or `json`; nil to go by the file's name, and then by what it begins with.
  /// - Throws: `CommandFailure` with the place of a mistake.
  static func decode<Value: FieldValue>(
    _ type: Value.Type, _ bytes: [UInt8], name: String, what: String, format: String?, schema: BlockSchema
  ) throws -> Value {
    let source = SourceFile(name: name, bytes: bytes)
    let isJSON = format.map { $0 == "json" } ?? (name.hasSuffix(".json") || source.looksLikeJSON)
    let json = isJSON ? bytes : try JSON.encode(object(bytes, name, schema))
    return try CommandFailure.wrapping("\(name) is not \(what)") { try JSON.decode(type, from: json) }
  }

  private static func object(_ bytes: [UInt8], _ name: String, _ schema: BlockSchema) throws -> JSONObject {
    let source = SourceFile(name: name, bytes: bytes)
    let parsed = HCLParser.parse(source, asFirstVersion: true)
    var decoder = BodyDecoder(context: EvaluationContext())
    let object = decoder.object(parsed.result, schema: schema)
    let problems = (parsed.diagnostics + decoder.diagnostics).filter { $0.severity == .error }
    guard problems.isEmpty else { throw CommandFailure(DiagnosticRenderer([source]).render(problems)) }
    return object
  }
}
