internal import Codec
internal import Linux

/// What `service list` and `service info` show of Serai's own catalog, beside the registrations of provider `nomad`.
///
/// Nomad has no catalog, so a request that fails shows nothing.
extension Invocation {
  /// A table of the catalog's services; nil when it has none.
  var catalogServicesText: Printed? {
    let services: JSONValue? = try? client.get("/v1/consul/catalog/services")
    guard let members = services?.objectValue?.members, !members.isEmpty else { return nil }
    return Table.columns(["Consul Service Name", "Tags"], members.map { [$0.key, Self.tagsText($0.value)] })
  }

  /// A table of a service's instances in the catalog; nil when it has none.
  func catalogInstancesText(_ name: String) -> Printed? {
    let instances: [JSONValue]? = try? client.get("/v1/consul/health/service/\(name.pathEncoded)")
    guard let instances, !instances.isEmpty else { return nil }
    let rows: [[String]] = instances.map { instance in
      let service: JSONValue = instance["Service"] ?? .null
      let statuses: [JSONValue?] = instance["Checks"]?.arrayValue?.map { $0["Status"] } ?? []
      // The id begins with `_nomad-task-` and the allocation's.
      let allocation: Substring = (service["ID"]?.stringValue ?? "").dropFirst("_nomad-task-".count).prefix(36)
      return [
        hostPort(service["Address"]?.stringValue ?? "", service["Port"]?.integer(in: 0...65_535) ?? 0),
        ["critical", "warning"].first { statuses.contains(.string($0)) } ?? "passing",
        Self.tagsText(service["Tags"] ?? .null), instance["Node"]?["Node"]?.stringValue ?? "",
        shown(Identifier(allocation) ?? .none),
      ]
    }
    return Table.columns(["Address", "Health", "Tags", "Node", "Alloc ID"], rows)
  }

  private static func tagsText(_ tags: JSONValue) -> String {
    "[\((tags.arrayValue ?? []).compactMap(\.stringValue).joined(separator: ","))]"
  }
}
