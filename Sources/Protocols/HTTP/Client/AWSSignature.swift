internal import BaseEncoding
internal import Codec
internal import Digests
internal import Linux
internal import Net

/// The key and scope of an AWS Signature Version 4.
///
/// libcurl's own signer is not used: depending on its version it signs headers that it does not send, or leaves out the port and
/// the session token.
public struct AWSSignature: Sendable, Equatable {
  /// The public half of the key.
  public var accessKeyID: String
  /// The secret half.
  public var secretKey: String
  /// The token that comes with a temporary key.
  public var sessionToken: String?
  /// For example "us-east-1".
  public var region: String
  /// For example "s3".
  public var service: String

  /// A key with its scope.
  public init(accessKeyID: String, secretKey: String, sessionToken: String?, region: String, service: String) {
    self.accessKeyID = accessKeyID
    self.secretKey = secretKey
    self.sessionToken = sessionToken
    self.region = region
    self.service = service
  }

  /// A request's headers with those that sign it. The path of its URL must be percent-encoded.
  func headers(for request: HTTPClientRequest) throws(HTTPClientError) -> HTTPHeaders {
    let url: URLParts = URLParts(request.url, anySlashes: true)
    guard let query = try? HTTPQuery(parsing: (url.query ?? "")[...]) else {
      throw HTTPClientError(.malformedURL, "\(HTTPClientError.what(request)) failed: its query is not percent-encoded")
    }
    let now: Timestamp = Timestamp(nanoseconds: Clock.realtimeNanoseconds)
    let time: String = now.description.prefix(19).filter { $0 != "-" && $0 != ":" } + "Z"
    let scope: [String] = [String(time.prefix(8)), region, service, "aws4_request"]
    var headers: HTTPHeaders = request.headers
    headers["Host"] = HTTPClientRequest.server(url)
    headers["X-Amz-Date"] = time
    headers["X-Amz-Security-Token"] = sessionToken.flatMap { $0.isEmpty ? nil : $0 }
    do throws(DigestUnavailable) {
      let payload: String = Base16.text(try Digest.of(request.body ?? [], .sha256))
      if service == "s3" { headers["X-Amz-Content-Sha256"] = payload }
      // A proxy may change other headers.
      let names: [String] = Set(headers.map { $0.name.lowercased() }).sorted().filter {
        $0 == "host" || $0 == "content-type" || $0.hasPrefix("x-amz-")
      }
      let canonical: [String] = [
        request.method.rawValue, canonicalPath(url.path), Self.canonical(query),
        names.map { "\($0):\(Self.canonical(headers.all($0)))\n" }.joined(), names.joined(separator: ";"), payload,
      ]
      let digest: String = Base16.text(try Digest.of(Array(canonical.joined(separator: "\n").utf8), .sha256))
      let message: String = ["AWS4-HMAC-SHA256", time, scope.joined(separator: "/"), digest].joined(separator: "\n")
      var key: [UInt8] = Array("AWS4\(secretKey)".utf8)
      for part in scope + [message] { key = try Digest.hmac(Array(part.utf8), key: key, .sha256) }
      headers["Authorization"] =
        "AWS4-HMAC-SHA256 Credential=\(accessKeyID)/\(scope.joined(separator: "/")), "
        + "SignedHeaders=\(names.joined(separator: ";")), Signature=\(Base16.text(key))"
    } catch {
      throw HTTPClientError(.other, "\(HTTPClientError.what(request)) cannot be signed: \(error)")
    }
    return headers
  }

  /// S3 takes the path as it is sent. The other services drop empty segments and encode it a second time.
  private func canonicalPath(_ path: String) -> String {
    if service == "s3" { return path.isEmpty ? "/" : path }
    let segments: String = path.split(separator: "/").map { "/" + percentEncoded(String($0)) }.joined()
    return segments.isEmpty || path.hasSuffix("/") ? segments + "/" : segments
  }

  private static func canonical(_ query: HTTPQuery) -> String {
    query.items.map { (percentEncoded($0.name), percentEncoded($0.value)) }.sorted { $0 < $1 }.map { "\($0)=\($1)" }
      .joined(separator: "&")
  }

  private static func canonical(_ values: [String]) -> String {
    values.map { $0.split(whereSeparator: \.isWhitespace).joined(separator: " ") }.joined(separator: ",")
  }
}
