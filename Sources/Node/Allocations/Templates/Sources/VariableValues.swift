internal import Codec
package import Model
package import TemplateEngine

// Variables in templates: the types, fields and methods that consul-template documents.

extension NodeVariablesResponse {
  /// The answer in a template; nil when the template has to wait for a variable.
  package func value(of dependency: TemplateDependency) -> TemplateValue? {
    switch dependency.function {
    case "nomadVarExists": .bool(variable != nil)
    case "nomadVar": variable.map { TemplateValue.map($0.templateItems) }
    case "nomadVarListSafe" where list.isEmpty: nil
    default: .list(list.map { TemplateValue.object($0.templateRecord) })
    }
  }
}

extension Variable {
  private static let keyKind: ByteString = "variableKey"

  /// The items by key, with the methods of `NomadVarItems`.
  var templateItems: TemplateMap {
    let pairs = items.entries.map { (key: ByteString($0.key), value: ByteString($0.value)) }
    var entries: [ByteString: TemplateValue] = [:]
    for pair in pairs { entries[pair.key] = .object(VariableItem(pair.key, pair.value, of: self)) }
    let texts = Dictionary(uniqueKeysWithValues: pairs.map { ($0.key, TemplateValue.string($0.value)) })
    func method(_ value: @escaping @Sendable () -> TemplateValue) -> TemplateFunction {
      TemplateFunction { _ in value() }
    }
    let methods: [ByteString: TemplateFunction] = [
      "Keys": method { .strings(pairs.map(\.key)) },
      "Values": method { .strings(pairs.map(\.value)) },
      "ItemsMap": method { .map(TemplateMap(texts, keyKind: Self.keyKind)) },
      "Tuples": method { .list(pairs.map { Self.tuple($0.key, $0.value) }) },
      "Metadata": method { .object(templateMetadata) },
      "Parent": method { .object(templateParent) },
    ]
    return TemplateMap(
      entries, of: .object(VariableItem.goName), methods: methods, zeroElement: .object(VariableItem("", "", of: self)),
      keyKind: Self.keyKind)
  }

  private static func tuple(_ key: ByteString, _ value: ByteString) -> TemplateValue {
    .object(TemplateRecord("struct { K string; V string }", [("K", .string(key)), ("V", .string(value))]))
  }

  fileprivate var templateMetadata: TemplateRecord {
    var metadata = VariableMetadata()
    (metadata.namespace, metadata.path) = (namespace, path)
    (metadata.createIndex, metadata.modifyIndex) = (createIndex, modifyIndex)
    (metadata.createTime, metadata.modifyTime) = (createTime, modifyTime)
    return metadata.templateRecord
  }

  /// The whole variable: its metadata beside its items.
  fileprivate var templateParent: any TemplateObject { WholeVariable(self) }
}

extension VariableMetadata {
  /// Prints as the path.
  fileprivate var templateRecord: TemplateRecord {
    TemplateRecord(
      "*dependency.NomadVarMeta",
      [
        ("Namespace", .text(namespace)), ("Path", .text(path)),
        ("CreateIndex", .uint64(createIndex)), ("ModifyIndex", .uint64(modifyIndex)),
        ("CreateTime", .object(VariableTime(createTime))), ("ModifyTime", .object(VariableTime(modifyTime))),
      ], printed: ByteString(path))
  }
}

/// What `.Parent` returns.
private final class WholeVariable: TemplateObject {
  let typeName: String = "*dependency.NomadVariable"
  let fields: [(name: ByteString, value: TemplateValue)]
  private let metadata: TemplateRecord

  init(_ variable: Variable) {
    metadata = variable.templateMetadata
    fields = metadata.fields + [(name: "Items", value: .map(variable.templateItems))]
  }

  func member(_ name: ByteString) -> TemplateMember? {
    name == "Metadata" ? .field(.object(metadata)) : fields.first { $0.name == name }.map { .field($0.value) }
  }
}

/// A time of a variable: prints as a date, and is serialized as nanoseconds since 1970.
private final class VariableTime: TemplateObject {
  let typeName: String = "dependency.nanoTime"
  private let nanoseconds: Int64
  private let time: any TemplateObject

  init(_ nanoseconds: Int64) {
    self.nanoseconds = nanoseconds
    let (seconds, rest) = nanoseconds.quotientAndRemainder(dividingBy: 1_000_000_000)
    time = TemplateTime(seconds: seconds, nanoseconds: Int32(rest)).object
  }

  var printed: ByteString? { time.printed }
  func serialized(as format: DataFormat) -> TemplateValue? { .int(Int(nanoseconds)) }
  func member(_ name: ByteString) -> TemplateMember? { name == "Time" ? .field(.object(time)) : nil }
}

/// One item of a variable: prints as its value, and knows where it is from.
private final class VariableItem: TemplateObject {
  static let goName = "dependency.NomadVarItem"
  let typeName = VariableItem.goName
  private let key: ByteString
  private let value: ByteString
  private let variable: Variable

  init(_ key: ByteString, _ value: ByteString, of variable: Variable) {
    self.key = key
    self.value = value
    self.variable = variable
  }

  var printed: ByteString? { value }

  func serialized(as format: DataFormat) -> TemplateValue? {
    format == .json
      ? .string(value) : .object(TemplateRecord(typeName, [("Key", .string(key)), ("Value", .string(value))]))
  }

  func member(_ name: ByteString) -> TemplateMember? {
    switch name.description {
    case "Key": .field(.string(key))
    case "Value": .field(.string(value))
    case "Metadata": .field(.object(variable.templateMetadata))
    case "Parent": .field(.object(variable.templateParent))
    default: nil
    }
  }
}
