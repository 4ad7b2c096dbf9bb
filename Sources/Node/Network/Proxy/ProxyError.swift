/// Why the proxy cannot start, or cannot use a configuration.
struct ProxyError: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}

/// Why a peer is not let through.
struct Refusal: Error, Equatable {
  /// The `reason` of log lines and metrics.
  enum Reason: String {
    case noCertificate = "no_certificate"
    case unknownAuthority = "unknown_ca"
    case expired = "expired_certificate"
    case invalidCertificate = "invalid_certificate"
    case intention
    case unknownService = "unknown_service"
    case handshake
    case path
    case limit
  }

  let reason: Reason
  let detail: String

  init(_ reason: Reason, _ detail: String) { (self.reason, self.detail) = (reason, detail) }
}
