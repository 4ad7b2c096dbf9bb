public import Codec
internal import HTTP

/// The part of Consul's API that a proxy of its service mesh needs.
extension ConsulClient {
  /// A question whose answer is a `Value`.
  public struct MeshQuery<Value: Sendable>: Sendable {
    fileprivate let path: String
    fileprivate var name: String?
    fileprivate var datacenter: String?
    fileprivate var filter: String?
    fileprivate let read: @Sendable (Response) throws(ConsulError) -> Value
  }

  /// Asks it, as a blocking query if `index` is not 0.
  public func read<Value>(
    _ query: MeshQuery<Value>, after index: UInt64, wait: Duration, scope: ConsulScope
  ) async throws(ConsulError) -> (value: Value, index: UInt64) {
    let parameters: KeyValuePairs<String, String?> = [
      "by": query.name.map { _ in "destination" }, "name": query.name, "dc": query.datacenter, "filter": query.filter,
      "index": index > 0 ? String(index) : nil, "wait": index > 0 ? "\(max(wait.components.seconds, 1))s" : nil,
    ]
    let response: Response = try await send(.get, query.path, parameters, scope: scope, wait: index > 0 ? wait : .zero)
    guard response.body != nil else { throw ConsulError("GET /v1/\(query.path) gave 404: check the address") }
    return (try query.read(response), response.index)
  }

  /// What Consul decides about a caller that no intention names. It follows from the default policy of its ACLs.
  /// - Returns: nil if an intention for `*` has decided instead.
  public func allowsByDefault(to service: String, scope: ConsulScope) async throws(ConsulError) -> Bool? {
    // No service has this name.
    let question: JSONObject = [
      "Target": .string(service), "ClientCertURI": "spiffe://consul/ns/default/dc/default/svc/_serai_default_",
    ]
    let response: Response = try await send(.post, "agent/connect/authorize", body: JSON.encode(question), scope: scope)
    let answer: JSONValue = try response.decoded()
    return answer["Reason"]?.stringValue?.hasPrefix("Matched") == true ? nil : answer["Authorized"] == true
  }

  /// Writes a configuration entry, unless Consul's links the same services already.
  public func ensure(entry: JSONObject, scope: ConsulScope) async throws(ConsulError) {
    let path: String = "config/\(entry["Kind"]?.stringValue ?? "")/\(entry["Name"]?.stringValue ?? "")"
    // Writing needs more rights than reading.
    let known: JSONValue = try await send(.get, path, scope: scope).decoded()
    if known["Services"] != nil, known["Services"] == entry["Services"] { return }
    try await send(.put, "config", body: JSON.encode(entry), scope: scope)
  }
}

/// The certificates of Consul's CA.
public struct ConsulRoots: Sendable {
  /// The host of the mesh's SPIFFE ids.
  public let trustDomain: String
  /// PEM of all that are trusted.
  public let certificates: [String]
}

/// An intention, as its destination sees it.
public struct ConsulIntention: Sendable {
  /// Of the source, or `*`.
  public let namespace: String
  /// The calling service, or `*`.
  public let source: String
  /// False also for one with a condition that the proxy cannot check: HTTP permissions, or a JWT.
  public let allows: Bool

  /// Nil for one that applies to no caller that the proxy accepts, such as those of other clusters and partitions.
  package init?(_ intention: JSONValue) {
    func text(_ key: String) -> String { intention[key]?.stringValue ?? "" }
    guard text("SourcePeer").isEmpty, ["", "default"].contains(text("SourcePartition")) else { return nil }

    let conditions: [JSONValue?] = [intention["Permissions"], intention["JWT"]?["Providers"]]
    namespace = text("SourceNS").isEmpty ? "default" : text("SourceNS")
    source = text("SourceName")
    allows = text("Action") == "allow" && conditions.allSatisfy { $0?.arrayValue?.isEmpty ?? true }

    // Whether a sameness group includes this cluster is not known, so its intention can only deny.
    if allows, !text("SourceSamenessGroup").isEmpty { return nil }
  }
}

extension ConsulClient.MeshQuery where Value == ConsulRoots {
  /// The CA's certificates.
  public static var roots: Self {
    Self(path: "agent/connect/ca/roots") { response throws(ConsulError) in
      let json: JSONValue = try response.decoded()
      let certificates: [String] = (json["Roots"]?.arrayValue ?? []).compactMap { $0["RootCert"]?.stringValue }
      guard let domain = json["TrustDomain"]?.stringValue, !domain.isEmpty, !certificates.isEmpty else {
        throw ConsulError("Consul has no CA yet: its servers need connect { enabled = true }")
      }
      return ConsulRoots(trustDomain: domain, certificates: certificates)
    }
  }
}

extension ConsulClient.MeshQuery where Value == (certificate: String, key: String) {
  /// A service's certificate and key as PEM. The Consul agent renews them.
  public static func leaf(of service: String) -> Self {
    Self(path: "agent/connect/ca/leaf/" + service) { response throws(ConsulError) in
      let json: JSONValue = try response.decoded()
      guard let certificate = json["CertPEM"]?.stringValue, let key = json["PrivateKeyPEM"]?.stringValue,
        !certificate.isEmpty, !key.isEmpty
      else { throw ConsulError("Consul gave no certificate for the service \"\(service)\"") }
      return (certificate, key)
    }
  }
}

extension ConsulClient.MeshQuery where Value == [ConsulAddress] {
  /// The instances that are not critical.
  /// - Parameter inMesh: those that accept mutual TLS for the service, instead of its own.
  public static func instances(of service: String, inMesh: Bool, datacenter: String = "") -> Self {
    let path: String = (inMesh ? "health/connect/" : "health/service/") + service
    return Self(path: path, datacenter: datacenter.isEmpty ? nil : datacenter) { response throws(ConsulError) in
      try response.decoded([ConsulInstance].self).filter { ["passing", "warning"].contains($0.status) }.map {
        ConsulAddress($0.service.address.isEmpty ? $0.node.address : $0.service.address, $0.service.port)
      }
    }
  }
}

extension ConsulClient.MeshQuery where Value == Void {
  /// Blocks until an intention has changed. Consul 1.8 gives no index with `intentions(to:)`, and this list may lack
  /// intentions that the token cannot read, so both are needed.
  public static var intentionChange: Self {
    Self(path: "connect/intentions", filter: "DestinationName == \"*\"") { _ in }
  }
}

extension ConsulClient.MeshQuery where Value == [ConsulIntention] {
  /// The intentions that apply to calls of a service, by precedence.
  public static func intentions(to service: String) -> Self {
    Self(path: "connect/intentions/match", name: service) { response throws(ConsulError) in
      guard let found = try response.decoded(JSONObject.self)[service] else {
        throw ConsulError("Consul's answer has no intentions for the service \"\(service)\"")
      }
      return (found.arrayValue ?? []).compactMap { ConsulIntention($0) }
    }
  }
}
