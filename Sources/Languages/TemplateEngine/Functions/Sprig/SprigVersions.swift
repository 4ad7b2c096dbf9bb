// Semantic versions.
extension FunctionSets {
  static func addSprigVersions(_ table: inout FunctionTable) {
    table.add("semver", [.string], result: .object(VersionObject.name)) { call in
      .object(VersionObject(try SemanticVersion(try versionText(call, 0))))
    }
    table.add("semverCompare", [.string, .string], result: .bool) { call in
      .bool(try VersionRange(try versionText(call, 0)).contains(try SemanticVersion(try versionText(call, 1))))
    }
  }

  private static func versionText(_ call: TemplateCall, _ index: Int) throws -> String {
    let text = call.text(index)
    guard text.count <= 4_096 else { throw FunctionFailure("a version or constraint has at most 4096 bytes") }
    try call.rendering.charge(text.count)
    return String(decoding: text, as: UTF8.self)
  }
}

/// What `semver` returns.
private final class VersionObject: TemplateObject {
  static let name: String = "*semver.Version"
  let version: SemanticVersion

  init(_ version: SemanticVersion) { self.version = version }

  var typeName: String { Self.name }
  var printed: ByteString? { ByteString(version.canonical) }

  func member(_ name: ByteString) throws -> TemplateMember? {
    let version = version
    func comparing(_ result: @escaping @Sendable (Int) -> TemplateValue) -> TemplateMember {
      .method(
        TemplateFunction([.object(Self.name)]) { call in
          guard case .object(let other as VersionObject) = call.value(0) else {
            throw ValueType.object(VersionObject.name).mismatch(call.value(0))
          }
          return result(version.compare(to: other.version))
        })
    }
    func next(_ position: Int) throws -> TemplateMember {
      .field(.object(VersionObject(try version.incremented(at: position))))
    }
    func replacing(_ change: @escaping @Sendable (String) throws -> SemanticVersion) -> TemplateMember {
      .method(
        TemplateFunction([.string]) { .object(VersionObject(try change(String(decoding: $0.text(0), as: UTF8.self)))) })
    }
    switch name {
    case "SetPrerelease": return replacing { try version.with(prerelease: $0, metadata: version.metadata) }
    case "SetMetadata": return replacing { try version.with(prerelease: version.prerelease, metadata: $0) }
    case "Major": return .field(.uint64(version.numbers[0]))
    case "Minor": return .field(.uint64(version.numbers[1]))
    case "Patch": return .field(.uint64(version.numbers[2]))
    case "Prerelease": return .field(.text(version.prerelease))
    case "Metadata": return .field(.text(version.metadata))
    case "Original": return .field(.text(version.original))
    case "String": return .field(.text(version.canonical))
    case "IncMajor": return try next(0)
    case "IncMinor": return try next(1)
    case "IncPatch": return try next(2)
    case "Compare": return comparing { .int($0) }
    case "Equal": return comparing { .bool($0 == 0) }
    case "LessThan": return comparing { .bool($0 < 0) }
    case "LessThanEqual": return comparing { .bool($0 <= 0) }
    case "GreaterThan": return comparing { .bool($0 > 0) }
    case "GreaterThanEqual": return comparing { .bool($0 >= 0) }
    default: return nil
    }
  }
}
