internal import Codec
internal import HCL

extension Policy {
  /// The `scaling` blocks of files in HCL or, by their names, JSON. Disabled policies are left out unread.
  /// - Throws: the first file's mistakes, and policies that share a name or a target.
  public static func policies(inFiles files: [(name: String, bytes: [UInt8])], _ settings: AutoscalerSettings)
    throws(AutoscalerError) -> [Policy]
  {
    var found: [Policy] = []
    for file in files {
      for block in try blocks(of: SourceFile(name: file.name, bytes: file.bytes)) where block["enabled"] != false {
        let policy: Policy = try Policy(block, inFile: file.name, settings)
        if let other = found.first(where: { $0.name == policy.name || $0.target.isSame(as: policy.target) }) {
          throw AutoscalerError(
            "\(file.name): scaling \"\(policy.name)\" has the same \(other.name == policy.name ? "name" : "target") as "
              + "scaling \"\(other.name)\" before it: disable or change one of them")
        }
        found.append(policy)
      }
    }
    return found
  }

  private static func blocks(of source: SourceFile) throws(AutoscalerError) -> [JSONObject] {
    let parsed = source.name.hasSuffix(".json") ? HCLParser.parseJSON(source) : HCLParser.parse(source)
    var decoder: BodyDecoder = BodyDecoder(context: EvaluationContext())
    let object: JSONObject = parsed.diagnostics.hasErrors ? JSONObject() : decoder.object(parsed.result, schema: schema)
    let errors: [Diagnostic] = (parsed.diagnostics + decoder.diagnostics).filter { $0.severity == .error }
    guard errors.isEmpty else { throw AutoscalerError(DiagnosticRenderer([source]).render(Array(errors.prefix(10)))) }
    return object["scaling"]?.arrayValue?.compactMap(\.objectValue) ?? []
  }

  private static let schema: BlockSchema = BlockSchema([
    many("scaling", "scaling") {
      BlockSchema(
        labels: ["name"],
        [
          bool("enabled", "enabled"), string("type", "type"), int("min", "min"), int("max", "max", required: true),
          freeMap("policy", "policy"),
        ])
    }
  ])

  private init(_ block: JSONObject, inFile file: String, _ settings: AutoscalerSettings) throws(AutoscalerError) {
    let place: String = "\(file): scaling \"\(block["name"]?.stringValue ?? "")\""
    var options: Options = Options(block, in: place)
    guard let name = try options.string("name"), !name.utf8.contains(UInt8(ascii: "/")) else {
      throw options.error("the label must be a name without a slash")
    }
    let (least, most) = (try options.integer("min") ?? 0, try options.integer("max") ?? 0)
    guard least <= most else { throw options.error("min is \(least), which is more than max, \(most)") }
    self.init(name: name, target: .pool(Pool(provider: "", options: [:], filter: NodeFilter())), limits: least...most)
    try read(try options.body("policy"), settings, in: "\(place) > policy")
    let isCluster: Bool = if case .pool = target { true } else { false }
    // A policy without a type is a cluster policy to the Nomad Autoscaler whatever its target, so only this pair conflicts.
    if try options.choice("type", ["cluster": true, "horizontal": false]) == false, isCluster {
      throw options.error("type is horizontal, but the target is a pool of nodes")
    }
  }
}

extension Target {
  fileprivate func isSame(as other: Target) -> Bool {
    guard case .pool(let left) = self, case .pool(let right) = other else { return self == other }
    guard left.provider == right.provider else { return false }
    return left.options["aws_asg_name"].map { $0 == right.options["aws_asg_name"] } ?? (left.options == right.options)
  }
}
