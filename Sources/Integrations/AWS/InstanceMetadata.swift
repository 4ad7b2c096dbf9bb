internal import HTTP

/// The instance metadata service of EC2, version 2.
public struct InstanceMetadata: Sendable {
  private let base: String
  private let http: HTTPClient
  private var headers: HTTPHeaders = [:]

  private static let timeout: Duration = .seconds(2)

  /// The service's URL: the configured one, else the standard address if the machine is an EC2 instance. Nil if it is turned off.
  public static func endpoint(_ configuration: AWSConfiguration, vendor: CloudVendor?) -> String? {
    guard configuration["AWS_EC2_METADATA_DISABLED"]?.lowercased() != "true" else { return nil }
    if let given = configuration["AWS_EC2_METADATA_SERVICE_ENDPOINT"] {
      return given.hasSuffix("/") ? String(given.dropLast()) : given
    }
    guard vendor == .aws else { return nil }
    let isIPv6: Bool = configuration["AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"]?.lowercased() == "ipv6"
    return isIPv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254"
  }

  /// Opens a session. A service that has no sessions is asked without one.
  public init(endpoint: String) async throws(AWSError) {
    var settings: HTTPClientConfiguration = HTTPClientConfiguration()
    settings.usesProxy = false
    (base, http) = (endpoint, HTTPClient(configuration: settings))
    let (status, token) = try await http.exchange(
      HTTPClientRequest(
        method: .put, url: base + "/latest/api/token", headers: ["X-aws-ec2-metadata-token-ttl-seconds": "300"],
        body: [], timeout: Self.timeout))
    if [403, 404, 405].contains(status) { return }
    guard status == 200 else { throw AWSError(action: "PUT \(base)/latest/api/token", status: status, body: []) }
    guard !token.isEmpty else { throw AWSError("PUT \(base)/latest/api/token gave no token: check the endpoint") }
    headers["X-aws-ec2-metadata-token"] = String(decoding: token, as: UTF8.self)
  }

  /// The value at a path below `/latest/meta-data/`; nil if the instance has none.
  public func value(_ path: String) async throws(AWSError) -> String? {
    let url: String = "\(base)/latest/meta-data/\(path)"
    let (status, body) = try await http.exchange(HTTPClientRequest(url: url, headers: headers, timeout: Self.timeout))
    if status == 404 { return nil }
    guard status == 200 else { throw AWSError(action: "GET \(url)", status: status, body: []) }
    return AWSProfile.trimmed(String(decoding: body, as: UTF8.self)[...])
  }
}

extension HTTPClient {
  /// The status and the whole body of the response to a request.
  func exchange(_ request: HTTPClientRequest) async throws(AWSError) -> (status: Int, body: [UInt8]) {
    let (status, _, body) = try await answer(to: request)
    return (status, body)
  }

  func answer(to request: HTTPClientRequest) async throws(AWSError) -> (Int, HTTPHeaders, [UInt8]) {
    do {
      let response: HTTPClientResponse = try await self.request(request)
      return (Int(response.status.rawValue), response.headers, try await response.bytes(upTo: 32 << 20))
    } catch {
      throw AWSError(error)
    }
  }
}
