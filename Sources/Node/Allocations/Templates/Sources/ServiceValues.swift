internal import Codec
package import Model
package import TemplateEngine

extension NodeServicesResponse {
  /// The answer in a template, with the field names that consul-template documents.
  package func value(of dependency: TemplateDependency) -> TemplateValue {
    if dependency.function == "nomadServices" {
      return .list(
        services.map {
          Self.record("NomadServicesSnippet", [("Name", .text($0.serviceName)), ("Tags", Self.sorted($0.tags))])
        })
    }
    var registrations = registrations
    let selector = ServiceSelector(dependency)
    if let tag = selector?.tag { registrations.removeAll { !$0.tags.contains(tag) } }
    if selector?.listsAll != true { registrations = registrations.serving }
    if dependency.arguments.count == 3, let count = Int(dependency.arguments[0].description) {
      registrations = registrations.chosen(count, by: dependency.arguments[1].description)
    }
    return .list(
      registrations.map { registration in
        Self.record(
          "NomadService",
          [
            ("ID", .text(registration.id)), ("Name", .text(registration.serviceName)),
            ("Node", .text(registration.nodeID.description)), ("Address", .text(registration.address)),
            ("Port", .int(registration.port)), ("Datacenter", .text(registration.datacenter)),
            ("Tags", Self.sorted(registration.tags)), ("JobID", .text(registration.jobID)),
            ("AllocID", .text(registration.allocID.description)),
          ])
      })
  }

  private static func record(_ type: String, _ fields: [(name: ByteString, value: TemplateValue)]) -> TemplateValue {
    .object(TemplateRecord("dependency." + type, fields))
  }

  private static func sorted(_ tags: [String]) -> TemplateValue { .strings(tags.map { ByteString($0) }.sorted()) }
}
