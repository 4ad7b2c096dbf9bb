internal import Codec
internal import HCL

/// What a user has written down for a command in a file: HCL as a schema says, or the API's JSON.
enum SpecificationFile {
  /// - Parameters:
  ///   - what: what the file is to be, for errors: `a variable specification`.
  ///   - format: `hcl` or `json`; nil to go by the file's name, and then by what it begins with.
  ///   - isVersion1: whether Nomad reads such a file as HCL 1, as it does most, or as HCL 2.
  /// - Throws: `CommandFailure` with the place of a mistake.
  static func decode<Value: FieldValue>(
    _ type: Value.Type, _ bytes: [UInt8], name: String, what: String, format: String?, schema: BlockSchema,
    isVersion1: Bool = true
  ) throws -> Value {
    let source = SourceFile(name: name, bytes: bytes)
    let isJSON = format.map { $0 == "json" } ?? (name.hasSuffix(".json") || source.looksLikeJSON)
    let json = isJSON ? bytes : try JSON.encode(object(source, schema, isVersion1: isVersion1))
    return try CommandFailure.wrapping("\(name) is not \(what)") { try JSON.decode(type, from: json) }
  }

  /// The paths in a JSON file that are set, and that `decode` passes over.
  static func unknownKeys<Value: FieldValue>(of type: Value.Type, in json: [UInt8]) -> [String] {
    var unknown: [String]? = []
    guard let original = try? JSON.decode(JSONValue.self, from: json) else { return [] }
    _ = try? JSON.decode(type, from: json, unknownKeys: &unknown)
    return (unknown ?? []).filter { isSet(at: $0, in: original) }
  }

  private static func object(_ source: SourceFile, _ schema: BlockSchema, isVersion1: Bool) throws -> JSONObject {
    let object: JSONObject
    let diagnostics: [Diagnostic]
    if isVersion1 {
      let parsed: Parsed<JSONObject> = BodyDecoder.decodeVersion1(source, schema: schema)
      (object, diagnostics) = (parsed.result, parsed.diagnostics)
    } else {
      let parsed: Parsed<Body> = HCLParser.parse(source, asFirstVersion: true)
      var decoder: BodyDecoder = BodyDecoder(context: EvaluationContext())
      object = decoder.object(parsed.result, schema: schema)
      diagnostics = parsed.diagnostics + decoder.diagnostics
    }
    let problems: [Diagnostic] = diagnostics.filter { $0.severity == .error }
    guard problems.isEmpty else { throw CommandFailure(DiagnosticRenderer([source]).render(problems)) }
    return object
  }

  /// Whether the value at a path such as `TaskGroups[0].Name` is anything but zero, empty or `default`.
  private static func isSet(at path: String, in root: JSONValue) -> Bool {
    var value: JSONValue? = root
    for part in path.split(whereSeparator: { $0 == "." || $0 == "[" || $0 == "]" }) {
      if let elements = value?.arrayValue, let index = Int(part), elements.indices.contains(index) {
        value = elements[index]
      } else {
        value = value?[String(part)]
      }
    }
    return ![JSONValue.null, false, 0, "", "default", [], [:]].contains(value ?? .null)
  }
}
