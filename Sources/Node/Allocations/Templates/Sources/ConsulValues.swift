internal import Codec
package import ConsulAPI
package import TemplateEngine

// Consul's data in templates: the types and fields that consul-template documents.

extension ConsulAnswer: TemplateAnswer {
  package var content: [UInt8] {
    var answer = self
    answer.index = 0
    return Binary.encode(answer)
  }

  package var secrets: [[UInt8]] { pairs.map(\.value.bytes) }

  package var held: [UInt8]? { content }

  package init(held: [UInt8]) throws { self = try Binary.decode(Self.self, from: held) }

  package func value(of dependency: TemplateDependency) throws -> TemplateValue? {
    guard let call = try ConsulCall(dependency) else { return nil }
    switch call.query.subject {
    case .key:
      let text = pairs.first.map { TemplateValue.string(ByteString(bytes: $0.value.bytes)) }
      switch dependency.function {
      case "keyExists": return .bool(text != nil)
      case "keyOrDefault": return text ?? .string("")
      case "keyExistsGet":
        let fields: Fields = [
          ("Key", .text(pairs.first?.key ?? "")), ("Value", text ?? ""), ("Exists", .bool(text != nil)),
        ]
        return record("*template.KeyValue", fields)
      default: return text
      }
    case .keys(let prefix):
      let isFlat = dependency.function == "ls" || dependency.function == "safeLs"
      let found = pairs.compactMap { $0.templateValue(below: prefix, isFlat: isFlat) }
      return found.isEmpty && dependency.function.description.hasPrefix("safe") ? nil : .list(found)
    case .service:
      var found = instances.filter { call.states.contains($0.status) && call.tag.map($0.service.tags.contains) ?? true }
      if call.query.near.isEmpty { found.sort { ($0.node.name, $0.service.id) < ($1.node.name, $1.service.id) } }
      return .list(found.map(\.templateValue))
    case .services:
      return .list(
        services.sorted { $0.key < $1.key }.map {
          record("*dependency.CatalogSnippet", [("Name", .text($0.key)), ("Tags", sorted($0.value))])
        })
    case .node:
      let offered: TemplateValue =
        nodes.isEmpty ? .nil : .list(nodeServices.sorted { $0.name < $1.name }.map(\.templateValue))
      return record("*dependency.CatalogNode", [("Node", nodes.first?.templateValue ?? .nil), ("Services", offered)])
    case .nodes:
      return .list((call.query.near.isEmpty ? nodes.sorted { $0.name < $1.name } : nodes).map(\.templateValue))
    case .datacenters: return sorted(datacenters)
    }
  }
}

private typealias Fields = [(name: ByteString, value: TemplateValue)]

private func record(_ type: String, _ fields: Fields) -> TemplateValue { .object(TemplateRecord(type, fields)) }

private func sorted(_ texts: [String]) -> TemplateValue { .strings(texts.map { ByteString($0) }.sorted()) }

private func map(_ entries: [String: String]) -> TemplateValue {
  let pairs = entries.map { (ByteString($0.key), TemplateValue.text($0.value)) }
  return .map(TemplateMap(Dictionary(pairs) { first, _ in first }, of: .string))
}

extension ConsulPair {
  /// Nil for a folder, and for a key further down if `isFlat`.
  fileprivate func templateValue(below prefix: String, isFlat: Bool) -> TemplateValue? {
    let slash = UInt8(ascii: "/")
    let name = Array(key.utf8.dropFirst(prefix.utf8.count).drop { $0 == slash })
    guard let last = name.last, last != slash, !(isFlat && name.contains(slash)) else { return nil }
    return record(
      "*dependency.KeyPair",
      [
        ("Path", .text(key)), ("Key", .string(ByteString(bytes: name))),
        ("Value", .string(ByteString(bytes: value.bytes))), ("CreateIndex", .uint64(createIndex)),
        ("ModifyIndex", .uint64(modifyIndex)), ("LockIndex", .uint64(lockIndex)), ("Flags", .uint64(flags.value)),
        ("Session", .text(session)),
      ])
  }
}

extension ConsulNode {
  fileprivate var templateValue: TemplateValue {
    record(
      "*dependency.Node",
      [
        ("ID", .text(id)), ("Node", .text(name)), ("Address", .text(address)), ("Datacenter", .text(datacenter)),
        ("TaggedAddresses", map(taggedAddresses)), ("Meta", map(meta)),
      ])
  }
}

extension ConsulService {
  fileprivate var templateValue: TemplateValue {
    record(
      "*dependency.CatalogNodeService",
      [
        ("ID", .text(id)), ("Service", .text(name)), ("Tags", sorted(tags)), ("Meta", map(meta)), ("Port", .int(port)),
        ("Address", .text(address)), ("EnableTagOverride", .bool(enableTagOverride)),
      ])
  }
}

extension ConsulInstance {
  fileprivate var templateValue: TemplateValue {
    func place(_ address: ConsulAddress) -> TemplateValue {
      record("api.ServiceAddress", [("Address", .text(address.address)), ("Port", .int(address.port))])
    }
    let places = Dictionary(service.taggedAddresses.map { (ByteString($0.key), place($0.value)) }) { first, _ in first }
    let tagged = TemplateMap(places, of: .object("api.ServiceAddress"), zeroElement: place(ConsulAddress()))
    let weights: Fields = [("Passing", .int(service.weights.passing)), ("Warning", .int(service.weights.warning))]
    return record(
      "*dependency.HealthService",
      [
        ("Node", .text(node.name)), ("NodeID", .text(node.id)), ("NodeAddress", .text(node.address)),
        ("NodeTaggedAddresses", map(node.taggedAddresses)), ("NodeMeta", map(node.meta)),
        ("ServiceMeta", map(service.meta)),
        ("Address", .text(service.address.isEmpty ? node.address : service.address)),
        ("ServiceTaggedAddresses", .map(tagged)), ("ID", .text(service.id)), ("Name", .text(service.name)),
        ("Tags", sorted(service.tags)), ("Checks", .list(checks.map(templateValue))), ("Status", .text(status)),
        ("Port", .int(service.port)), ("Weights", record("api.AgentWeights", weights)),
      ])
  }

  private func templateValue(of check: ConsulCheck) -> TemplateValue {
    let tags = check.serviceID.isEmpty ? [] : service.tags.map { ByteString($0) }
    return record(
      "*api.HealthCheck",
      [
        ("Node", .text(check.node)), ("CheckID", .text(check.checkID)), ("Name", .text(check.name)),
        ("Status", .text(check.status)), ("Notes", .text(check.notes)), ("Output", .text(check.output)),
        ("ServiceID", .text(check.serviceID)), ("ServiceName", .text(check.serviceName)),
        ("ServiceTags", .strings(tags)), ("Type", .text(check.type)),
      ])
  }
}
