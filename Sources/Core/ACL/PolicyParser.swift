internal import Codec
internal import HCL
internal import Model

extension Policy {
  /// The longest text of a policy, in bytes.
  public static let maximumBytes: Int = 256 << 10

  /// Reads rules in HCL 1 or JSON; the empty text grants nothing. An unknown argument is an error: a misspelt `deny` must not pass unnoticed.
  public init(parsing text: String) throws(PolicyError) {
    guard text.utf8.count <= Self.maximumBytes else {
      throw PolicyError(description: "the rules have \(text.utf8.count) bytes, but the limit is \(Self.maximumBytes)")
    }
    let parsed = BodyDecoder.decodeVersion1(SourceFile(name: "rules", bytes: Array(text.utf8)), schema: schema)
    guard !parsed.diagnostics.hasErrors else {
      throw PolicyError(description: parsed.diagnostics.prefix(10).map(\.description).joined(separator: "\n"))
    }
    var rules: [Rule] = []
    for scope in Capability.Scope.allCases {
      let blocks: [JSONValue] = parsed.result[scope.rawValue]?.arrayValue ?? []
      guard scope.hasNames || blocks.count <= 1 else {
        throw PolicyError(description: "only one \(scope.rawValue) block is allowed")
      }
      for block in blocks {
        let rule = try Rule(scope, name: block["name"]?.stringValue ?? "", path: "", block)
        rules.append(rule)
        rules += try Self.variableRules(in: block, of: rule)
      }
    }
    guard !rules.isEmpty || text.isEmpty || parsed.result["sentinel"] != nil else {
      throw PolicyError(description: "there are no rules: write at least one, such as node { policy = \"read\" }")
    }
    self.rules = rules
  }

  private static func variableRules(in block: JSONValue, of namespace: Rule) throws(PolicyError) -> [Rule] {
    guard let variables = block["variables"] else { return [] }
    guard let paths = variables["path"]?.arrayValue, !paths.isEmpty else {
      throw PolicyError(description: "\(namespace.header): the variables block has no path block")
    }
    return try paths.map { path throws(PolicyError) in
      try Rule(.variables, name: namespace.name, path: path["path"]?.stringValue ?? "", path)
    }
  }
}

private let schema: BlockSchema = {
  let policy: SchemaItem = string("policy", "policy")
  let capabilities: SchemaItem = strings("capabilities", "capabilities")
  let variables: SchemaItem = one("variables", "variables") {
    BlockSchema([many("path", "path") { BlockSchema(labels: ["path"], [capabilities]) }])
  }
  return BlockSchema(
    [many("namespace", "namespace") { BlockSchema(labels: ["name"], [policy, capabilities, variables]) }]
      + ["node_pool", "host_volume"].map { many($0, $0) { BlockSchema(labels: ["name"], [policy, capabilities]) } }
      + ["node", "agent", "plugin", "quota"].map { many($0, $0) { BlockSchema([policy]) } }
      // There are no Sentinel policies, so their rule has nothing to allow or deny.
      + ["operator", "sentinel"].map { many($0, $0) { BlockSchema([policy, capabilities]) } })
}()

extension Policy.Rule {
  fileprivate init(_ scope: Capability.Scope, name: String, path: String, _ block: JSONValue) throws(PolicyError) {
    self.init(scope: scope, name: name, path: path, disposition: block["policy"]?.stringValue ?? "")
    try checkLabels()
    let (listable, dispositions) = (scope.listable, scope.dispositions)
    var granted: [Capability] = []
    for word in (block["capabilities"]?.arrayValue ?? []).compactMap(\.stringValue) {
      if let capability = listable.first(where: { $0.nameInRules == word }) {
        granted.append(capability)
      } else if word == "deny" {
        denies = true
      } else {
        let hint: String = Suggestion.sentence(for: word, among: listable.map(\.nameInRules) + ["deny"])
        throw problem("\"\(word)\" is not a capability of this rule.\(hint)")
      }
    }
    if let found = dispositions.first(where: { $0.name == disposition }) {
      granted += found.grants
    } else if disposition == "deny" {
      denies = true
    } else if !disposition.isEmpty || listable.isEmpty {
      throw problem(
        "policy is \"\(disposition)\": it must be \(dispositions.map(\.name).joined(separator: ", ")) or deny")
    }
    var seen: Set<Capability> = []
    capabilities = denies ? [] : (granted + granted.flatMap(\.implied)).filter { seen.insert($0).inserted }
  }

  private func checkLabels() throws(PolicyError) {
    guard scope.hasNames else { return }
    let marks: String = scope == .nodePool || scope == .hostVolume ? "-_.*" : "-*"
    let isValid: Bool = name.unicodeScalars.allSatisfy {
      $0.isASCII && ($0.properties.isAlphabetic || ("0"..."9").contains($0) || marks.unicodeScalars.contains($0))
    }
    guard isValid, (1...128).contains(name.utf8.count) else {
      throw problem("the name must have 1 to 128 letters, digits or characters of \(marks)")
    }
    guard scope == .variables else { return }
    guard (1...256).contains(path.utf8.count) else { throw problem("the path must have 1 to 256 bytes") }
    guard path.utf8.first != UInt8(ascii: "/") else { throw problem("paths of variables do not begin with a slash") }
  }

  private func problem(_ text: String) -> PolicyError { PolicyError(description: "\(header): \(text)") }
}
