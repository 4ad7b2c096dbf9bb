internal import Net

/// How a node reaches and trusts registries.
public struct RegistrySettings: Sendable, Equatable {
  /// By registry, the URLs that are tried before it: `[scheme://]host[:port][/prefix]`.
  public var mirrors: [String: [String]] = [:]
  /// Hosts, `host:port` pairs and networks that may be reached over plain HTTP or with any certificate.
  public var insecure: [String] = []
  /// A PEM file of authorities that are trusted beside the system's.
  public var caFile: String?
  /// Holds a directory for each registry with `*.crt` authorities and a `*.cert` and `*.key` pair, as Docker's does.
  public var certificateDirectory: String = "/etc/docker/certs.d"
  /// How long a registry may take to begin a response. A pull-through cache may fetch the whole layer first.
  public var activityTimeout: Duration = .seconds(120)

  /// The pauses after `RegistrySession.retryDelays` while a registry has an outage. Docker's own add up to 50 s.
  var outageDelays: [Duration] = Array(repeating: .seconds(5), count: 10)

  /// No mirrors, and HTTPS for everything but loopback.
  public init() {}

  /// Checks the hosts and URLs.
  public func validate() throws(ImageError) {
    for entry in insecure where RegistryHost(parsing: entry) == nil {
      guard IPNetwork(entry) != nil else {
        throw ImageError(
          .invalid, "insecure registry \"\(entry)\": write a host, host:port or a network like 10.0.0.0/8")
      }
    }
    for (registry, urls) in mirrors {
      guard RegistryHost(parsing: registry) != nil else {
        throw ImageError(.invalid, "mirrored registry \"\(registry)\": write a host or host:port, such as docker.io")
      }
      for url in urls { _ = try endpoint(url, repository: "", isMirror: true) }
    }
  }

  /// Where an image is looked for, in order: the mirrors, then the registry.
  func endpoints(for reference: ImageReference) throws(ImageError) -> [RegistryEndpoint] {
    var found: [RegistryEndpoint] = []
    for (registry, urls) in mirrors where ImageReference.canonicalRegistry(registry) == reference.registry {
      for url in urls { found.append(try endpoint(url, repository: reference.repository, isMirror: true)) }
    }
    let host = reference.registry == ImageReference.dockerHub ? "registry-1.docker.io" : reference.registry
    return found + [try endpoint(host, repository: reference.repository, isMirror: false)]
  }

  func isInsecure(_ host: RegistryHost) -> Bool {
    insecure.contains { entry in
      guard let listed = RegistryHost(parsing: entry) else {
        return host.address.flatMap { IPNetwork(entry)?.contains($0) } == true
      }
      return listed.name == host.name && (listed.port == nil || listed.port == host.port)
    }
  }

  /// Whether any certificate of `host` is accepted in a request made for a registry.
  func skipsVerification(of host: RegistryHost, for registry: RegistryHost) -> Bool {
    isInsecure(host) || (host.isLoopback && registry.isLoopback)
  }

  /// Whether a request made for a registry may go to `host` without TLS. A remote registry must not be able to
  /// send the node to its own loopback services, which trust local callers.
  func allowsPlainHTTP(to host: RegistryHost, for registry: RegistryHost) -> Bool {
    skipsVerification(of: host, for: registry) || (isInsecure(registry) && host.name == registry.name)
  }

  private func endpoint(_ url: String, repository: String, isMirror: Bool) throws(ImageError) -> RegistryEndpoint {
    let parts: URLParts = URLParts(url)
    let (scheme, path): (String?, [String]) = (parts.scheme, parts.tail.byteSplit("/"))
    guard scheme == nil || parts.isHTTP, let host = RegistryHost(parsing: parts.authority),
      path.joined().utf8.allSatisfy({ $0.isLetterOrDigit || "._-".utf8.contains($0) })
    else { throw ImageError(.invalid, "mirror \"\(url)\": write https://host[:port][/prefix]") }
    let usual = host.isLoopback ? ["http", "https"] : isInsecure(host) ? ["https", "http"] : ["https"]
    if let scheme, !usual.contains(scheme) {
      throw ImageError(.invalid, "mirror \"\(url)\" uses plain HTTP: use https, or list it in insecure_registries")
    }
    let prefix = path.filter { !$0.isEmpty }.drop { $0 == "v2" }
    return RegistryEndpoint(
      host: host, schemes: scheme.map { [$0] } ?? usual, repository: (prefix + [repository]).joined(separator: "/"),
      isMirror: isMirror)
  }
}

/// A repository on one server.
struct RegistryEndpoint: Equatable, Sendable {
  var host: RegistryHost
  /// In the order in which they are tried.
  var schemes: [String]
  var repository: String
  var isMirror: Bool

  /// The name under which credentials and certificates for it are configured.
  var registry: String { ImageReference.canonicalRegistry(host.description) }
}
