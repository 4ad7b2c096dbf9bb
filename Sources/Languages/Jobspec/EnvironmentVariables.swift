public import HCL

extension VariableSources {
  /// The `NOMAD_VAR_` values that decide a variable of the jobspec: it declares them, and no file or flag overrides them.
  /// Stored with the source as flags, they reproduce the job; the rest of the environment is not disclosed.
  public func effectiveEnvironment(for source: SourceFile) -> [String: String] {
    if environment.isEmpty { return [:] }
    let body = HCLParser.parse(source).result
    var names = Set(body.blocks("variable").compactMap { $0.labels.first })
    for block in body.blocks("variables") { names.formUnion(block.body.attributes.map { $0.name }) }
    for file in files { names.subtract(file.parsedAsVariables.result.attributes.map { $0.name }) }
    names.subtract(flags.map { $0.name })
    return environment.filter { names.contains($0.key) }
  }
}

extension SourceFile {
  /// The body of a `-var-file`, which is HCL or JSON.
  var parsedAsVariables: Parsed<Body> {
    let isJSON = name.hasSuffix(".json") || looksLikeJSON
    return isJSON ? HCLParser.parseJSONValues(self) : HCLParser.parse(self)
  }
}
