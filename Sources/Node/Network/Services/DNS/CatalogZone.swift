internal import DNS
internal import Model
internal import Net
internal import ServerConnection

/// What a name in the domain `consul` asks for.
enum CatalogName: Equatable {
  /// `[tag.]name.service[.datacenter].consul` or `_name._tag[.service][.datacenter].consul`, where `_tcp` is no tag.
  case service(String, tag: String?, datacenter: String)
  /// `name.node[.datacenter].consul`.
  case node(String, datacenter: String)
  /// `hex.addr[.datacenter].consul`, which SRV records point to.
  case address(IPAddress)
  /// A name that only has others below it, such as `service.consul`.
  case interior
  case unknown

  static let domain: String = "consul"

  /// Nil for a name outside of the domain.
  init?(_ name: DNSName) {
    var words = name.words
    guard words.popLast() == Self.domain else { return nil }
    let kinds = ["service", "node", "addr"]
    var datacenter = ""
    if let last = words.last, !kinds.contains(last), !last.hasPrefix("_") { datacenter = words.removeLast() }
    if words.count == 2, words.allSatisfy({ $0.hasPrefix("_") }) { words.append("service") }
    guard let kind = words.popLast(), let last = words.last else {
      self = .interior
      return
    }
    switch kind {
    case "service" where words.count == 2 && words.allSatisfy { $0.hasPrefix("_") }:
      let tag = last == "_tcp" ? nil : String(last.dropFirst())
      self = .service(String(words[0].dropFirst()), tag: tag, datacenter: datacenter)
    case "service":
      let tag = words.count > 1 ? words.dropLast().joined(separator: ".") : nil
      self = .service(last, tag: tag, datacenter: datacenter)
    case "node": self = .node(words.joined(separator: "."), datacenter: datacenter)
    case "addr" where words.count == 1 && [8, 32].contains(last.utf8.count) && last.allSatisfy(\.isHexDigit):
      self =
        UInt128(last, radix: 16).map { .address(IPAddress(last.count == 8 ? .ipv4 : .ipv6, value: $0)) } ?? .unknown
    default: self = .unknown
    }
  }

  /// What a node must follow to answer it, besides the agents.
  var topics: [CatalogTopic] {
    switch self {
    case .service(let name, let tag, _):
      [name, tag.map { "\($0).\(name)" }].compactMap { $0 }.map { CatalogTopic(.service, $0) }
    case .node(let name, _): [CatalogTopic(.node, name)]
    case .address, .interior, .unknown: []
    }
  }
}

/// Answers DNS queries for the domain `consul` from the catalog. Pure.
struct CatalogZone {
  let region: String
  let contents: CatalogContents
  /// The instances of the service that `agentService` names.
  var agents: [CatalogInstance]?

  /// The service of the agents or of Vault that a name asks for; nil for any other, and where a job offers it with that tag.
  func agentService(askedBy name: CatalogName) -> String? {
    guard case .service(let service, let tag, _) = name, AgentService(rawValue: service) != nil else { return nil }
    let isOffered: Bool = (contents.services[service] ?? []).contains { instance in
      tag == nil || instance.service.tags.contains { $0.lowercased() == tag }
    }
    return isOffered ? nil : service
  }

  /// Where something is reached.
  private struct Target: Hashable {
    /// An IP address, or a host name that the job gave.
    var host: String
    var port: UInt16 = 0
    var weight: UInt16 = 1
  }

  /// Instances come in random order, and only those without a critical check.
  func response(to query: DNSMessage, for name: CatalogName, using random: inout some RandomNumberGenerator)
    -> DNSMessage
  {
    let targets = targets(of: name).shuffled(using: &random)
    var response = query.response(targets.isEmpty && name != .interior ? .nameError : .noError)
    response.flags.insert(.authoritative)
    guard let question = query.questions.first else { return response }
    if question.type == .srv, case .service = name {
      for target in targets {
        guard let host = hostName(of: target) else { continue }
        let content = DNSRecord.Content.service(priority: 1, weight: target.weight, port: target.port, target: host)
        response.answers.append(DNSRecord(question.name, content))
      }
      response.additionals += Self.hosts(of: targets).compactMap { host in
        guard let address = IPAddress(host), let name = hostName(of: Target(host: host)) else { return nil }
        return DNSRecord(name, .address(address.bytes))
      }
    } else if question.type == .soa, question.name.labels.count == 1 {
      response.answers = Self.authority
    } else {
      response.answers = Self.addresses(of: targets, for: question)
    }
    if response.answers.isEmpty { response.authorities = Self.authority }
    return response
  }

  /// Whether a name has a healthy instance, a node or an address.
  func resolves(_ name: CatalogName) -> Bool { !targets(of: name).isEmpty }

  private func targets(of name: CatalogName) -> [Target] {
    switch name {
    case .service(let service, let tag, let datacenter):
      // A dot belongs to a tag, unless there is a service with it in its name.
      let dotted = tag.flatMap { contents.services["\($0).\(service)"] }
      return (dotted ?? agents ?? contents.services[service] ?? []).compactMap { instance in
        let (details, tags) = (instance.details, instance.service.tags)
        guard details.status != .critical, instance.node.isIn(datacenter: datacenter, region: region),
          tag == nil || dotted != nil || tags.contains(where: { $0.lowercased() == tag })
        else { return nil }
        return Target(
          host: instance.service.address, port: UInt16(clamping: instance.service.port),
          weight: UInt16(clamping: details.status == .passing ? details.passingWeight : details.warningWeight))
      }
    case .node(let node, let datacenter):
      return contents.nodes.filter { $0.name.lowercased() == node && $0.isIn(datacenter: datacenter, region: region) }
        .map { Target(host: $0.address) }
    case .address(let address): return [Target(host: address.description)]
    case .interior, .unknown: return []
    }
  }

  /// Each once, in their order.
  private static func hosts(of targets: [Target]) -> [String] {
    var seen: Set<String> = []
    return targets.map(\.host).filter { seen.insert($0).inserted }
  }

  /// The addresses of the question's type. An alias cannot stand beside other records, so a host name is given only when no
  /// instance has an IP address.
  private static func addresses(of targets: [Target], for question: DNSQuestion) -> [DNSRecord] {
    let hosts = hosts(of: targets)
    let addresses = hosts.compactMap { IPAddress($0) }.map { DNSRecord(question.name, .address($0.bytes)) }
    guard addresses.isEmpty else { return addresses.filter { question.type == .any || question.type == $0.type } }
    return hosts.compactMap { DNSName($0) }.filter { !$0.labels.isEmpty }.prefix(1).map {
      DNSRecord(question.name, .alias($0))
    }
  }

  /// What an SRV record names as its target.
  private func hostName(of target: Target) -> DNSName? {
    guard let address = IPAddress(target.host) else { return DNSName(target.host) }
    let digits = String(address.value, radix: 16)
    let padded = String(repeating: "0", count: address.family.bitCount / 4 - digits.count) + digits
    return DNSName("\(padded).addr.\(CatalogName.domain)")
  }

  /// Its last number keeps resolvers from caching that a name does not exist.
  private static var authority: [DNSRecord] {
    guard let zone = DNSName(CatalogName.domain), let server = DNSName("ns.\(CatalogName.domain)"),
      let mailbox = DNSName("hostmaster.\(CatalogName.domain)")
    else { return [] }
    return [DNSRecord(zone, .authority(server: server, mailbox: mailbox, numbers: [1, 3600, 600, 86400, 0]))]
  }
}
