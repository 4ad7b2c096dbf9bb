import Codec
import HCL
import Model
import VaultAPI

@testable import Agent
@testable import Jobspec

/// What the programs make of blocks that are left empty, and of options that are set.
enum CodeDefaults {
  /// The block in a registered service job and batch job. Empty where the parser moves the block elsewhere.
  static func ofJob(_ place: BlockPlace) throws -> [(name: String, block: JSONObject)] {
    let text = place.steps.reversed().reduce("") { inner, step in
      let required = step.schema.attributes.filter(\.value.isRequired).map { "\($0.key) = 1\n" }.joined()
      return "\(step.name) \(step.schema.labels.isEmpty ? "" : "\"x\"") {\n\(required)\(inner)}\n"
    }
    let parsed = try JobspecParser(host: FunctionHost()).parse(
      SourceFile(name: place.path, text: "job \"x\" {\n\(text)}\n"))
    let cases: [(String, JobType?)] = [("", nil)] + (place.steps.isEmpty ? [] : [("batch", .batch)])
    return try cases.compactMap { name, type in
      var job = parsed
      job.type = type
      job.canonicalize()
      job.fillRegistrationDefaults()
      return try place.block(in: json(job)).map { (name, $0) }
    }
  }

  /// The block in the configuration of an agent without flags and environment variables.
  static func ofAgent(_ place: BlockPlace) throws -> [(name: String, block: JSONObject)] {
    if place.steps.map(\.name) == ["vault"] { return try [("", json(VaultConfiguration()).objectValue ?? [:])] }
    let object = try file(with: [:], at: place)
    let configuration = try JSON.decode(AgentConfiguration.self, from: JSON.encode(object))
    return try place.block(in: json(configuration)).map { [("", $0)] } ?? []
  }

  /// What `serai config validate` says of a file that sets the option.
  static func effect(_ place: BlockPlace, _ attribute: AttributeSchema) throws -> Meanings.Effect {
    let value: JSONValue =
      switch attribute.kind {
      case .string, .free: "1s"
      case .bool: true
      case .int: 1
      case .duration: 1_000_000_000
      case .strings: ["x"]
      case .ints: [1]
      case .stringMap, .freeMap: ["x": "x"]
      case .stringsMap: ["x": ["x"]]
      }
    var block: JSONObject = place.steps.map(\.name) == ["vault"] ? ["Enabled": true] : [:]
    block[attribute.key] = value
    let object = try file(with: block, at: place, resolvingConsul: false)
    do { try ConfigurationCheck.run(AgentConfiguration(), object) } catch {
      if error.description.contains("this version does not support") { return .refused }
    }
    return UnusedOptions(in: object).withoutEffect.isEmpty ? .acts : .none
  }

  private static func file(with block: JSONObject, at place: BlockPlace, resolvingConsul: Bool = true) throws
    -> JSONObject
  {
    var object = place.steps.reversed().reduce(block) { inner, step in
      switch step.nested.kind {
      case .many: [step.nested.key: [.object(inner)]]
      case .keyed: [step.nested.key: ["x": .object(inner)]]
      default: [step.nested.key: .object(inner)]
      }
    }
    if resolvingConsul { try ConsulSection.resolve(&object) { _ in nil } }
    return object
  }

  private static func json(_ record: some Record) throws -> JSONValue {
    try JSON.decode(JSONValue.self, from: JSON.encode(record))
  }
}
