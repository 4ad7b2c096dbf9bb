internal import Model
internal import ProxyConfig

/// The last good answers of a proxy's source. Pure.
struct ProxyKnowledge: Sendable, Equatable {
  /// Something that a proxy's source is asked.
  enum Question: Hashable, Sendable {
    case roots
    case certificate(String)
    case intentions(String)
    case instances(MeshUpstreamName)
    case externalInstances(String)
  }

  var roots: MeshRoots?
  /// By service.
  var certificates: [String: MeshCertificate] = [:]
  /// By service.
  var intentions: [String: MeshIntentions] = [:]
  var instances: [Question: [MeshAddress]] = [:]

  init() {}

  /// What an earlier agent knew when it wrote this.
  init(_ configuration: ProxyConfiguration) {
    (roots, certificates) = (configuration.roots, configuration.certificates)
    for service in configuration.inbound?.services ?? [] {
      (intentions[service.name], instances[.externalInstances(service.name)]) = (service.intentions, service.targets)
    }
    for upstream in configuration.upstreams { instances[Self.question(of: upstream)] = upstream.instances }
  }

  static func questions(of plan: ProxyPlan) -> Set<Question> {
    var questions: Set<Question> = [.roots]
    questions.formUnion(plan.configuration.upstreams.map { .certificate(plan.configuration.caller(of: $0)) })
    for service in plan.configuration.inbound?.services ?? [] {
      questions.insert(.certificate(service.name))
      // The plan says who may call a private service.
      if PrivateName(parsing: service.name) == nil { questions.insert(.intentions(service.name)) }
      if plan.role == .terminating { questions.insert(.externalInstances(service.name)) }
    }
    return questions.union(plan.configuration.upstreams.map(question))
  }

  private static func question(of upstream: ProxyUpstream) -> Question {
    .instances(MeshUpstreamName(service: upstream.service, datacenter: upstream.datacenter))
  }

  /// Nil while a certificate or an intention is unknown. Unknown instances count as none.
  func configuration(of plan: ProxyPlan) -> ProxyConfiguration? {
    guard let roots else { return nil }
    var configuration: ProxyConfiguration = plan.configuration
    configuration.roots = roots
    for case .certificate(let service) in Self.questions(of: plan) {
      guard let certificate = certificates[service] else { return nil }
      configuration.certificates[service] = certificate
    }
    for (index, service) in (configuration.inbound?.services ?? []).enumerated() {
      if PrivateName(parsing: service.name) != nil { continue }
      guard let known = intentions[service.name] else { return nil }
      configuration.inbound?.services[index].intentions = known
      if plan.role == .terminating {
        configuration.inbound?.services[index].targets = instances[.externalInstances(service.name)] ?? []
      }
    }
    for (index, upstream) in configuration.upstreams.enumerated() {
      configuration.upstreams[index].instances = instances[Self.question(of: upstream)] ?? []
    }
    return configuration
  }
}
