internal import BaseEncoding

/// The identity in a service's certificate: `spiffe://<trust domain>/ns/<namespace>/dc/<datacenter>/svc/<service>`.
public struct SPIFFEID: Equatable, Sendable {
  /// In lower case.
  public let trustDomain: String
  /// `default`, except in Consul Enterprise.
  public let namespace: String
  /// Where the certificate was issued.
  public let datacenter: String
  /// The service's name.
  public let service: String

  /// Nil for the URI of anything but a service, such as a CA or a Consul agent.
  public init?(_ uri: [UInt8]) {
    let parts: [String?] = uri.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map(Self.unescaped)
    guard parts.count == 9, parts[0] == "spiffe:", parts[1] == "", parts[3] == "ns", parts[5] == "dc",
      parts[7] == "svc",
      let host = parts[2], let namespace = parts[4], let datacenter = parts[6], let service = parts[8],
      ![host, namespace, datacenter, service].contains("")
    else { return nil }
    (trustDomain, self.namespace, self.datacenter, self.service) = (host.lowercased(), namespace, datacenter, service)
  }

  /// The name that a caller with this identity sends (SNI) to reach a service, in Consul's form.
  /// - Parameter datacenter: empty for the caller's own.
  public func serverName(of service: String, in datacenter: String) -> String {
    Self.asHostName(
      "\(service).\(namespace).\(datacenter.isEmpty ? self.datacenter : datacenter).internal.\(trustDomain)")
  }

  /// A name as SNI can carry it. Namespaces and regions may have underscores, for which GnuTLS ends the handshake.
  public static func asHostName(_ name: String) -> String {
    String(decoding: name.utf8.map { $0 == UInt8(ascii: "_") ? UInt8(ascii: "-") : $0 }, as: UTF8.self)
  }

  private static func unescaped(_ part: ArraySlice<UInt8>) -> String? {
    PercentEscapes.decode(part).flatMap { String(validating: $0, as: UTF8.self) }
  }
}
