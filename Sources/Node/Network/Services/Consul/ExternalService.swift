internal import Codec
package import ConsulAPI
internal import Model

/// A planned service in the terms of a real Consul. Pure.
package struct ExternalService: Sendable, Equatable {
  package let planned: PlannedService
  package let cluster: String
  package var registration: ConsulRegistration

  /// How long a script's result holds beyond the time of the next one.
  private static let scriptSlack: Nanoseconds = .seconds(30)

  package init(_ planned: PlannedService, id: String, cluster: String) {
    let offered = planned.offered
    var registration = ConsulRegistration()
    (registration.id, registration.name, registration.kind) = (id, offered.name, planned.source.kind)
    (registration.address, registration.port) = (offered.address, offered.port)
    (registration.tags, registration.meta) = (offered.tags, offered.meta)
    registration.enableTagOverride = planned.source.enableTagOverride
    registration.taggedAddresses = (offered.catalog?.taggedAddresses ?? [:]).mapValues {
      ConsulAddress(parsing: $0, defaultPort: offered.port)
    }
    registration.weights = planned.source.weights.map { given in
      var weights = ConsulWeights()
      (weights.passing, weights.warning) = (max(given.passing, 1), max(given.warning, 1))
      return weights
    }
    registration.checks = planned.checks.map(Self.definition)
    (self.planned, self.cluster, self.registration) = (planned, cluster, registration)
  }

  /// The checks by their ids in Consul.
  package var checks: [(id: String, check: PlannedCheck)] {
    zip(registration.checks, planned.checks).map { ($0.id, $1) }
  }

  /// Nil if it is registered with the agent's token.
  var identity: IdentitySelector? {
    planned.source.identity.map { _ in
      IdentitySelector(task: planned.offered.task, service: planned.source.name, name: "")
    }
  }

  private static func definition(_ check: PlannedCheck) -> ConsulCheckDefinition {
    var definition = ConsulCheckDefinition()
    (definition.name, definition.notes) = (check.name, check.source.notes)
    definition.status = check.initialStatus == .critical ? "" : check.initialStatus.rawValue
    let place = ConsulAddress(check.address, check.port).authority
    switch check.kind {
    case .tcp: definition.tcp = place
    case .http(let path, let method, let header, let body, let isTLS, let skipsVerify):
      definition.http = (isTLS ? "https://" : "http://") + place + path
      (definition.method, definition.header, definition.body) = (method, header, body)
      definition.tlsSkipsVerification = skipsVerify
    case .grpc(let service, let isTLS, let skipsVerify):
      definition.grpc = service.isEmpty ? place : "\(place)/\(service)"
      (definition.grpcUsesTLS, definition.tlsSkipsVerification) = (isTLS, skipsVerify)
    case .script, .invalid: definition.ttl = (check.interval + check.timeout + scriptSlack).description
    }
    if definition.ttl.isEmpty {
      (definition.interval, definition.timeout) = (check.interval.description, check.timeout.description)
      definition.tlsServerName = check.tlsServerName ?? ""
      definition.successesBeforePassing = check.successesBeforePassing
      definition.failuresBeforeWarning = check.failuresBeforeWarning
      definition.failuresBeforeCritical = check.failuresBeforeCritical
    }
    definition.identify(
      at: "\(check.id) \(definition.ttl.isEmpty ? "" : "\([check.source.command] + check.source.args)")")
    return definition
  }
}
