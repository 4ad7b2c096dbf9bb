internal import ACL
public import Codec
internal import HTTP
public import Model
internal import State
public import TLS

let certificateRoutes: [Route] = [
  Route([.get], "/v1/operator/certificates", .server, .cluster(.nodeRead)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.nodes)]) { $0.index(of: .nodes) }
    let all: [ClusterCertificate] = ClusterCertificate.all(
      servers: context.agent.members.filter { $0.tags["region"] == context.agent.region },
      nodes: state.nodes.map(\.value.value), caller: request.http.headers[CertificateNote.header],
      now: Int(wallClock().nanoseconds / 1_000_000_000))
    let isNarrowed: Bool = try request.flag("expiring")
    return try request.json(all.filter { $0.isExpiring || !isNarrowed }, headers: request.indexHeaders(index))
  }.toldOfCallersCertificate()
]

/// What an agent tells the servers of a certificate: `2026-01-01T00:00:00Z/2027-01-01T00:00:00Z server.global.nomad`.
public struct CertificateNote: Sendable, Equatable {
  /// Carries the caller's from the agent that it asked to the server that answers.
  static let header: String = "X-Serai-Caller-Certificate"

  let name: String
  let expiry: CertificateExpiry

  /// The name is cut, so that two notes fit among a server's gossip tags.
  public init(name: String, expiry: CertificateExpiry) {
    self.name = String(decoding: name.utf8.prefix(64).map { (0x20..<0x7f).contains($0) ? $0 : 0x3f }, as: UTF8.self)
    self.expiry = expiry
  }

  init?(_ text: String?) {
    let parts: [Substring] = text?.split(separator: " ", maxSplits: 1) ?? []
    let times: [Int] = (parts.first ?? "").split(separator: "/").compactMap { Timestamp(parsing: String($0)) }
      .map { Int($0.nanoseconds / 1_000_000_000) }
    guard times.count == 2 else { return nil }
    self.init(
      name: parts.dropFirst().joined(), expiry: CertificateExpiry(notBefore: times[0], notAfter: times[1]))
  }

  var text: String { "\(Self.time(expiry.notBefore))/\(end) \(name)" }

  /// When it expires, in RFC 3339.
  public var end: String { Self.time(expiry.notAfter).description }

  static func time(_ seconds: Int) -> Timestamp {
    // Whole seconds, also for what ends later than a timestamp reaches.
    Timestamp(nanoseconds: Int64(max(1, min(seconds, 9_000_000_000))) * 1_000_000_000)
  }

  /// A server's gossip tags for its certificate, its CA and the number of CAs that it trusts.
  public static func tags(certificate: CertificateNote, authority: CertificateNote, trusted: Int) -> [String: String] {
    ["tls_cert": certificate.text, "tls_ca": authority.text, "tls_trusted": "\(trusted)"]
  }

  /// The same as a node's attributes.
  public static func attributes(
    certificate: CertificateNote, authority: CertificateNote, trusted: Int
  ) -> [String: String] {
    ["unique.tls.cert": certificate.text, "unique.tls.ca": authority.text, "unique.tls.trusted": "\(trusted)"]
  }
}

/// One certificate that is in use in a region.
public struct ClusterCertificate: Record {
  /// `server`, `client`, `ca` or `cli`.
  public var kind: String = ""
  /// The agent's name; of a CA or the caller's certificate, its common name.
  public var name: String = ""
  var nodeID: Identifier = .none
  /// When it expires.
  public var notAfter: Timestamp = .zeroValue
  /// Also true for one that has expired.
  public var isExpiring: Bool = false
  /// The command that replaces it.
  public var fix: String = ""
  /// The name of an agent's CA.
  var issuer: String = ""
  /// The number of CAs that an agent trusts.
  var trustedAuthorities: Int = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  private init(_ kind: String, _ name: String, _ note: CertificateNote, node: Identifier = .none, now: Int) {
    (self.kind, self.name, nodeID, notAfter) = (kind, name, node, CertificateNote.time(note.expiry.notAfter))
    isExpiring = [.expiresSoon, .expired].contains(note.expiry.status(at: now))
    fix = kind == "ca" ? "serai tls ca replace trust" : "serai tls renew"
  }

  /// What ends first comes first. An agent that is gone counts only if its certificate has expired, which may be why.
  public static func all(servers: [AgentMember], nodes: [Node], caller: String?, now: Int) -> [ClusterCertificate] {
    var all: [ClusterCertificate] = CertificateNote(caller).map { [Self("cli", $0.name, $0, now: now)] } ?? []
    var authorities: Set<String> = []
    /// By the name and the certificate of an agent that may be a client too.
    var places: [[String?]: Int] = [:]
    func add(
      _ kind: String, _ name: String, _ own: String?, _ authority: String?, trusted: String?, node: Identifier,
      isGone: Bool
    ) {
      guard let note = CertificateNote(own), !isGone || note.expiry.status(at: now) == .expired else { return }
      if kind == "client", let place = places.removeValue(forKey: [name, own]) {
        all[place].nodeID = node
        return
      }
      if kind == "server" { places[[name, own]] = all.count }
      all.append(Self(kind, name, note, node: node, now: now))
      all[all.count - 1].issuer = CertificateNote(authority)?.name ?? ""
      all[all.count - 1].trustedAuthorities = trusted.flatMap { Int($0) } ?? 0
      guard !isGone, let authority, authorities.insert(authority).inserted, let signer = CertificateNote(authority)
      else { return }
      all.append(Self("ca", signer.name, signer, now: now))
    }
    for server in servers where server.status != "left" {
      let name: String = String(server.name.dropLast((server.tags["region"] ?? "").count + 1))
      add(
        "server", name, server.tags["tls_cert"], server.tags["tls_ca"], trusted: server.tags["tls_trusted"],
        node: .none, isGone: server.status != "alive")
    }
    for node in nodes {
      add(
        "client", node.name, node.attributes["unique.tls.cert"], node.attributes["unique.tls.ca"],
        trusted: node.attributes["unique.tls.trusted"], node: node.id, isGone: node.status == .down)
    }
    return all.sorted { ($0.notAfter, $0.kind, $0.name) < ($1.notAfter, $1.kind, $1.name) }
  }

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Kind", &kind)
    v.field(2, "Name", &name)
    v.field(3, "NodeID", &nodeID)
    v.field(4, "NotAfter", &notAfter)
    v.field(5, "Expiring", &isExpiring)
    v.field(6, "Fix", &fix)
    v.field(7, "Issuer", &issuer)
    v.field(8, "TrustedCAs", &trustedAuthorities)
  }
}
