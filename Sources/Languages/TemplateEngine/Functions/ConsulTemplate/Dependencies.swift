// Functions whose values come from outside through the host.
extension FunctionSets {
  static func addDependencies(_ table: inout FunctionTable) {
    /// `empty` stands in while the value is not known.
    func add(_ name: ByteString, _ count: ClosedRange<Int>, empty: @escaping @Sendable () -> TemplateValue) {
      table.add(name, [], variadic: .string) { call in
        guard count.contains(call.arguments.count) else {
          throw FunctionFailure(
            "expected \(count.lowerBound)" + (count.count > 1 ? " to \(count.upperBound)" : "")
              + " argument(s), but got \(call.arguments.count)")
        }
        let arguments = call.arguments.indices.map { ByteString(bytes: call.text($0)) }
        return try call.rendering.resolve(TemplateDependency(call.name, arguments)) ?? empty()
      }
    }
    for name: ByteString in ["key", "file"] { add(name, 1...1) { .string("") } }
    add("sockaddr", 1...64) { .string("") }
    for name: ByteString in ["keyExists", "nomadVarExists"] { add(name, 1...1) { .bool(false) } }
    for name: ByteString in ["caLeaf", "node", "nomadVar", "keyExistsGet"] { add(name, 0...1) { .nil } }
    for name: ByteString in [
      "ls", "safeLs", "tree", "safeTree", "secrets", "nomadVarList", "nomadVarListSafe", "caRoots", "nodes",
      "peerings", "services", "nomadServices", "exportedServices",
    ] { add(name, 0...1) { .list([]) } }
    for name: ByteString in ["service", "connect"] { add(name, 1...3) { .list([]) } }
    for name: ByteString in ["secret", "pkiCert"] { add(name, 1...64) { .nil } }

    // These take values that are not strings.
    table.add("nomadService", [], variadic: .any) { call in
      guard call.arguments.count == 1 || call.arguments.count == 3 else {
        throw FunctionFailure("expected a service, or a count, a key and a service")
      }
      let arguments = try call.arguments.map { ByteString(bytes: try call.textValue($0)) }
      return try call.rendering.resolve(TemplateDependency("nomadService", arguments)) ?? .list([])
    }
    table.add("datacenters", [], variadic: .bool) { call in
      let ignoring = call.value(0).isTrue
      let dependency = TemplateDependency("datacenters", ignoring ? ["true"] : [])
      return try call.rendering.resolve(dependency) ?? .list([])
    }
    table.add("keyOrDefault", [.string, .string], result: .string) { call in
      // Asks for the same thing as `key`, and does not wait for it.
      let dependency = TemplateDependency("keyOrDefault", [ByteString(bytes: call.text(0))])
      if case .string(let text)? = try call.rendering.resolve(dependency), !text.isEmpty { return .string(text) }
      return call.value(1)
    }
    addGrouping(&table)
  }

  /// What rearranges the lists that dependencies return.
  private static func addGrouping(_ table: inout FunctionTable) {
    table.add("byKey", [.any]) { call in
      var groups: [ByteString: TemplateValue] = [:]
      for pair in Conversions.elements(call.value(0)) ?? [] {
        let key = try textMember("Key", of: pair)
        let parts = try call.split(key, by: [UInt8(ascii: "/")])
        let rest = ByteText.join(Array(parts.dropFirst()), [UInt8(ascii: "/")])
        guard !rest.isEmpty else { continue }
        let group: TemplateMap
        let name = ByteString(bytes: parts[0])
        if case .map(let existing)? = groups[name] { group = existing } else { group = TemplateMap() }
        group[ByteString(bytes: rest)] = try replacingKey(of: pair, with: ByteString(bytes: rest))
        groups[name] = .map(group)
      }
      return .map(groups)
    }
    table.add("byTag", [.any]) { call in
      var groups: [ByteString: [TemplateValue]] = [:]
      for service in Conversions.elements(call.value(0)) ?? [] {
        for tag in Conversions.elements(try member("Tags", of: service)) ?? [] {
          groups[ByteString(bytes: try call.textValue(tag)), default: []].append(service)
        }
      }
      return .map(groups.mapValues { .list($0) })
    }
    table.add("byMeta", [.string, .any]) { call in
      let names = try call.split(call.text(0), by: [UInt8(ascii: ",")])
      var groups: [ByteString: [TemplateValue]] = [:]
      for service in Conversions.elements(call.value(1)) ?? [] {
        let meta = try member("ServiceMeta", of: service)
        let parts = try names.map { try groupName(by: $0, in: meta) }
        groups[ByteString(bytes: ByteText.join(parts, [UInt8(ascii: "_")])), default: []].append(service)
      }
      return .map(groups.mapValues { .list($0) })
    }
    table.add("explode", [.any]) { call in
      let root = TemplateMap()
      for pair in Conversions.elements(call.value(0)) ?? [] {
        try explode(
          textMember("Key", of: pair), .string(ByteString(bytes: textMember("Value", of: pair))), into: root, call)
      }
      return .map(root)
    }
    table.add("explodeMap", [.map(.any)]) { call in
      let root = TemplateMap()
      for (key, value) in call.map(0).sorted { try explode(key.bytes, value, into: root, call) }
      return .map(root)
    }
  }

  private static func replacingKey(of pair: TemplateValue, with key: ByteString) throws -> TemplateValue {
    guard case .object(let object) = pair else {
      return .map(["Key": .string(key), "Value": try member("Value", of: pair), "Path": try member("Path", of: pair)])
    }
    return .object(
      TemplateRecord(object.typeName, object.fields.map { $0.name == "Key" ? ($0.name, .string(key)) : $0 }))
  }

  /// What `byMeta` makes of one key: its value, padded to five digits if the key ends in `|int`.
  private static func groupName(by key: [UInt8], in meta: TemplateValue) throws -> [UInt8] {
    let isNumber = key.suffix(4).elementsEqual("|int".utf8)
    let name = isNumber ? Array(key.dropLast(4)) : key
    let value = try textMember(ByteString(bytes: name), of: meta)
    guard isNumber else { return value.isEmpty ? Array("_no_".utf8) + name + Array("_".utf8) : value }
    guard let number = value.isEmpty ? 0 : NumberSyntax.integer(value, base: 10) else {
      throw FunctionFailure(Quoting.quoted(value) + " is not a whole number")
    }
    let (sign, digits) = (number < 0 ? "-" : "", String(number.magnitude))
    return Array((sign + String(repeating: "0", count: max(5 - sign.count - digits.count, 0)) + digits).utf8)
  }

  /// Stores a value under a path of keys separated by slashes.
  private static func explode(_ path: [UInt8], _ value: TemplateValue, into root: TemplateMap, _ call: TemplateCall)
    throws
  {
    let parts = try call.split(path, by: [UInt8(ascii: "/")])
    guard let last = parts.last else { return }
    var map = root
    for part in parts.dropLast() {
      let key = ByteString(bytes: part)
      switch map[key] {
      case .map(let inner)?: map = inner
      case nil:
        let inner = TemplateMap()
        map[key] = .map(inner)
        map = inner
      default: throw FunctionFailure(Quoting.quoted(part) + " has a value, so it cannot also have keys below it")
      }
    }
    // A path that ends in a slash only makes its maps.
    if !last.isEmpty { try map.insert(value, for: ByteString(bytes: last)) }
  }

  static func member(_ name: ByteString, of value: TemplateValue) throws -> TemplateValue {
    switch value {
    case .map(let map): return map[name] ?? .nil
    case .object(let object):
      if case .field(let field)? = try object.member(name) { return field }
      return .nil
    default: return .nil
    }
  }

  private static func textMember(_ name: ByteString, of value: TemplateValue) throws -> [UInt8] {
    if case .string(let text) = try member(name, of: value) { text.bytes } else { [] }
  }
}
