public import TLS

/// One request as the handler sees it: head and whole body.
public struct HTTPRequest: Sendable {
  /// The method.
  public var method: HTTPMethod
  /// Path segments and query, decoded.
  public var target: HTTPTarget
  /// Header fields, in the order received.
  public var headers: HTTPHeaders
  /// The whole body; at most `HTTPServerConfiguration.maxBodyBytes`.
  public var body: [UInt8]
  /// The peer's numeric address without port, "" on a Unix socket.
  public var remoteAddress: String
  /// The verified certificate of the peer; nil where the server asks for none.
  public var clientCertificate: CertificateSummary?
  /// The other end of its connection; nil where `HTTPServerConfiguration.makePeer` made none.
  public var peer: (any HTTPPeer)?
  /// Who has sent it. The server leaves this to its handler.
  public var vouch: Vouch = .nobody

  /// A request with everything given, as tests make it.
  public init(
    method: HTTPMethod, target: HTTPTarget, headers: HTTPHeaders = [:], body: [UInt8] = [], remoteAddress: String = ""
  ) {
    self.method = method
    self.target = target
    self.headers = headers
    self.body = body
    self.remoteAddress = remoteAddress
  }

  /// The decoded query items.
  public var query: HTTPQuery { target.query }

  /// Whether the client takes a body in gzip format.
  public var acceptsGzip: Bool { Gzip.isAccepted(headers.list("Accept-Encoding")) }
}
