internal import CCurl
internal import Glibc
internal import Linux
internal import Net

/// Why a request got no response, or not all of it.
public struct HTTPClientError: Error, Sendable, CustomStringConvertible {
  /// What a program decides on.
  public enum Kind: Sendable {
    /// The URL or address can't be read, or is neither http nor https.
    case malformedURL
    /// The host name is unknown.
    case nameNotFound
    /// Nothing listens there, or the network does not reach it.
    case unreachable
    /// A timeout of the configuration or the request is over.
    case timedOut
    /// Certificates, keys or names don't fit.
    case tls
    /// The connection broke, or the response is malformed or incomplete.
    case broken
    /// A limit of the caller's: too many redirects, too large a body.
    case limit
    /// The task was cancelled.
    case cancelled
    /// Anything else.
    case other
  }

  /// What a program decides on.
  public let kind: Kind
  /// What failed, on what, and what to do.
  public let message: String

  /// An error of one kind.
  public init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  /// The message alone.
  public var description: String { message }

  /// From libcurl's result for a request.
  init(
    _ code: CURLcode, request: HTTPClientRequest, configuration: HTTPClientConfiguration, errno number: Int,
    detail: String
  ) {
    let server = Self.server(request, configuration)
    let what = Self.what(request)
    let reason = detail.isEmpty ? String(cString: serai_curl_easy_strerror(code)) : detail
    switch code {
    case CURLE_URL_MALFORMAT, CURLE_UNSUPPORTED_PROTOCOL:
      self.init(
        .malformedURL, "\(what) failed: the URL is not valid (\(reason)); write http://host:port/path or https://…")
    case CURLE_COULDNT_RESOLVE_HOST:
      self.init(.nameNotFound, "\(what) failed: the name of \(server) is unknown; is it right, and does DNS work here?")
    case CURLE_COULDNT_RESOLVE_PROXY:
      self.init(.nameNotFound, "\(what) failed: the proxy's name is unknown or malformed; \(Self.proxyAdvice)")
    case CURLE_COULDNT_CONNECT where configuration.proxy(for: request) != nil:
      let cause: String = number == 0 ? "" : " (\(Errno(rawValue: Int32(clamping: number)).name))"
      self.init(
        .unreachable,
        "\(what) failed: no connection to \(Self.proxy(request, configuration))\(cause); \(Self.proxyAdvice)")
    case CURLE_PROXY:
      self.init(.unreachable, "\(what) failed at \(Self.proxy(request, configuration)): \(reason); \(Self.proxyAdvice)")
    case CURLE_COULDNT_CONNECT: self.init(connecting: request, configuration, errno: Int32(clamping: number))
    case CURLE_OPERATION_TIMEDOUT: self.init(tooSlow: request, configuration, reason: reason)
    // What GnuTLS and OpenSSL say of an answer in plain HTTP.
    case CURLE_SSL_CONNECT_ERROR where detail.contains("packet") || detail.contains("wrong version number"),
      CURLE_GOT_NOTHING:
      self.init(
        .broken,
        "\(what) failed: \(server) closed the connection without an answer; does it speak https rather than http, or the reverse?"
      )
    case CURLE_SSL_CONNECT_ERROR, CURLE_SSL_CERTPROBLEM, CURLE_SSL_CIPHER, CURLE_PEER_FAILED_VERIFICATION,
      CURLE_SSL_CACERT_BADFILE, CURLE_SSL_ISSUER_ERROR:
      let advice =
        configuration.isForAgent
        ? "check NOMAD_CACERT, NOMAD_CLIENT_CERT, NOMAD_CLIENT_KEY and NOMAD_TLS_SERVER_NAME"
        : "is its certificate for this name, and signed by an authority that this host trusts?"
      self.init(.tls, "\(what) failed in TLS: \(reason); \(advice)")
    case CURLE_PARTIAL_FILE, CURLE_RECV_ERROR, CURLE_SEND_ERROR, CURLE_WEIRD_SERVER_REPLY, CURLE_BAD_CONTENT_ENCODING,
      CURLE_UNSUPPORTED_PROTOCOL:
      self.init(broken: request, configuration, reason: reason)
    default:
      self.init(.other, "\(what) failed: \(reason)")
    }
  }

  /// The proxy did not pass the request on.
  init(proxyAnswered status: HTTPStatus, _ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration) {
    let advice: String =
      [401, 407].contains(status.rawValue)
      ? "check the credentials in its URL: http://user:password@host:port, percent-encoded"
      : "does it allow and reach \(authority(of: request.url))? If it should not be asked, add the host to no_proxy"
    self.init(
      .unreachable, "\(Self.what(request)) failed: \(Self.proxy(request, configuration)) answered \(status); \(advice)")
  }

  /// No connection came about.
  init(connecting request: HTTPClientRequest, _ configuration: HTTPClientConfiguration, errno number: Int32) {
    let server = Self.server(request, configuration)
    let refusal = configuration.isForAgent ? Self.agentRefusal(server, number) : nil
    self.init(.unreachable, "\(Self.what(request)) failed: " + (refusal ?? Self.refusal(server, number)))
  }

  /// A timeout is over.
  init(
    tooSlow request: HTTPClientRequest, _ configuration: HTTPClientConfiguration, reason: String = "no answer in time"
  ) {
    let server = Self.server(request, configuration)
    self.init(
      .timedOut,
      "\(Self.what(request)) failed: \(server) took too long (\(reason)); is it overloaded or behind a firewall?")
  }

  /// The response did not come whole.
  init(broken request: HTTPClientRequest, _ configuration: HTTPClientConfiguration, reason: String) {
    let server = Self.server(request, configuration)
    // With TLS 1.3 a client learns only by the end of the connection that it should have shown who it is.
    let isAnonymous =
      configuration.isForAgent && request.url.hasPrefix("https:") && configuration.tls.certificateFile == nil
    let advice =
      isAnonymous
      ? "does the agent ask for a client's certificate (verify_https_client)? Set NOMAD_CLIENT_CERT and NOMAD_CLIENT_KEY"
      : "try again"
    self.init(
      .broken,
      "\(Self.what(request)) failed: the connection to \(server) broke before the response was complete (\(reason)); "
        + advice)
  }

  /// The request as messages name it.
  static func what(_ request: HTTPClientRequest) -> String {
    request.connectsOnly
      ? "TCP connection to \(authority(of: request.url))"
      : "\(request.method) \(withoutSecrets(request.shownURL ?? request.url))"
  }

  private static func server(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration) -> String {
    let way: String = configuration.proxy(for: request) == nil ? "" : " behind \(proxy(request, configuration))"
    // An abstract name stands for the address in the URL, which is the one that the user knows.
    guard let path = configuration.unixSocketPath, path.abstractSocketName == nil else {
      return authority(of: request.url) + way
    }
    return "unix://\(path)"
  }

  private static let proxyAdvice: String = "look at http_proxy, https_proxy and no_proxy"

  /// The proxy without its credentials, whatever delimiters they hold.
  private static func proxy(_ request: HTTPClientRequest, _ configuration: HTTPClientConfiguration) -> String {
    "the proxy " + authority(of: String(configuration.proxy(for: request)?.split(separator: "@").last ?? ""))
  }

  private static func agentRefusal(_ server: String, _ number: Int32) -> String? {
    switch number {
    case ECONNREFUSED:
      "connection refused by \(server): is the agent running? Start one with `serai agent -dev`, or set NOMAD_ADDR or -address"
    case ENOENT:
      "there is no socket at \(server): is the agent running, and configured to listen there?"
    case 0: "no connection to \(server): is the agent running, and is the address right?"
    default: nil
    }
  }

  private static func refusal(_ server: String, _ number: Int32) -> String {
    switch number {
    case ECONNREFUSED: "connection refused by \(server): nothing listens there; are host and port right?"
    case ENOENT: "there is no socket at \(server)"
    case EACCES, EPERM:
      "not permitted to connect to \(server): the socket's file mode or a firewall forbids it"
    case 0: "no connection to \(server): is the address right?"
    default:
      "no connection to \(server) (\(Errno(rawValue: number).name)): is the host up, and does the network reach it?"
    }
  }
}

/// The host and port of a URL, for messages and for the choice of a proxy.
func authority(of url: String) -> String { URLParts(url, anySlashes: true).hostAndPort }

/// The URL without `user:password@` and the query, which may grant access: secrets don't belong in error messages.
func withoutSecrets(_ url: String) -> String {
  let parts: URLParts = URLParts(url, anySlashes: true)
  return parts.origin + parts.tail.prefix { $0 != "?" }
}
