internal import Async
public import Codec
internal import HTTP
internal import Linux
internal import Locks

/// Calls AWS's APIs. It keeps the region and the credentials between calls, and starts no thread before the first.
public final class AWSClient: Sendable {
  private let chain: CredentialChain
  private let knownRegion: Mutex<String?> = Mutex(nil)
  private let lease: Mutex<CredentialChain.Lease?> = Mutex(nil)

  private static let maximumPages: Int = 1000

  /// Sends nothing yet.
  public init(_ configuration: AWSConfiguration) {
    chain = CredentialChain(configuration: configuration, http: HTTPClient())
  }

  /// The region that calls go to.
  public func region() async throws(AWSError) -> String {
    if let known = knownRegion.withLock({ $0 }) { return known }
    let region: String = try await chain.region()
    knownRegion.withLock { $0 = region }
    return region
  }

  /// The key of a web identity, the container or the instance; nil without a role. Variables and profiles with keys are ignored.
  public func roleCredentials(region: String) async throws(AWSError) -> AWSCredentials? {
    if let lease = try await chain.webIdentity(region: region) { return lease.credentials }
    return try await chain.machineRole()?.credentials
  }

  /// Performs an action of the Query protocol and returns the root element of the response.
  public func call(_ service: AWSService, _ action: String, _ parameters: [String: String] = [:])
    async throws(AWSError) -> XMLNode
  {
    let body: [UInt8] = try await send(.query(service, action, parameters), to: service, action: action).body
    guard let root = XMLNode(parsing: body), root.name == action + "Response" else {
      throw AWSError("the response to \(action) is not AWS's: check the endpoint")
    }
    return root
  }

  /// The same for an action whose results come in pages: the root element of each.
  public func pages(_ service: AWSService, _ action: String, _ parameters: [String: String] = [:])
    async throws(AWSError) -> [XMLNode]
  {
    var parameters: [String: String] = parameters
    var pages: [XMLNode] = []
    while pages.count < Self.maximumPages {
      let page: XMLNode = try await call(service, action, parameters)
      pages.append(page)
      guard let token = page["nextToken"] ?? page[action + "Result", "NextToken"], !token.isEmpty else { return pages }
      guard parameters.updateValue(token, forKey: "NextToken") != token else { break }
    }
    throw AWSError("the pages of \(action) do not end: check the endpoint")
  }

  /// Performs an action of the JSON protocol.
  public func call(_ service: AWSService, _ action: String, json: JSONValue) async throws(AWSError) -> JSONValue {
    let headers: HTTPHeaders = [
      "Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": "\(service.version).\(action)",
    ]
    let request: HTTPClientRequest = HTTPClientRequest(
      method: .post, url: "", headers: headers, body: JSON.encode(json), timeout: .seconds(30))
    let body: [UInt8] = try await send(request, to: service, action: action).body
    guard let result = try? JSON.decode(JSONValue.self, from: body, limits: .request) else {
      throw AWSError("the response to \(action) is not AWS's: check the endpoint")
    }
    return result
  }

  /// Repeats a request with exponential backoff and jitter while its failure is transient.
  /// - Parameter request: its `url` is what follows the service's own.
  func send(_ request: HTTPClientRequest, to service: AWSService, action: String)
    async throws(AWSError) -> (headers: HTTPHeaders, body: [UInt8])
  {
    var backoff: Backoff = Backoff(first: .milliseconds(400), limit: .milliseconds(12_800))
    while true {
      do throws(AWSError) {
        let (status, headers, body) = try await chain.http.answer(to: signed(request, for: service))
        guard (200..<300).contains(status) else { throw AWSError(action: action, status: status, body: body) }
        return (headers, body)
      } catch {
        if error.isExpiry { lease.withLock { $0 = nil } }
        guard error.isTransient || error.isExpiry, backoff.attempts + 1 < chain.configuration.attempts,
          await backoff.wait()
        else { throw error }
      }
    }
  }

  private func signed(_ request: HTTPClientRequest, for service: AWSService) async throws(AWSError)
    -> HTTPClientRequest
  {
    let region: String = try await region()
    let key: AWSCredentials = try await credentials(region: region)
    var request: HTTPClientRequest = request
    request.url = chain.configuration.url(of: service, region: region) + request.url
    request.signature = AWSSignature(
      accessKeyID: key.accessKeyID, secretKey: key.secretKey, sessionToken: key.sessionToken, region: region,
      service: service.name)
    return request
  }

  private func credentials(region: String) async throws(AWSError) -> AWSCredentials {
    if let held = lease.withLock({ $0 }), Clock.realtimeNanoseconds < held.renewal.nanoseconds {
      return held.credentials
    }
    let fresh: CredentialChain.Lease = try await chain.lease(region: region)
    lease.withLock { $0 = fresh }
    return fresh.credentials
  }
}

extension HTTPClientRequest {
  /// An action of the Query protocol, without its URL. The parameters go in the body.
  static func query(_ service: AWSService, _ action: String, _ parameters: [String: String]) -> HTTPClientRequest {
    let fields: [String: String] = parameters.merging(["Action": action, "Version": service.version]) { $1 }
    let form: String = fields.map { "\(percentEncoded($0.key))=\(percentEncoded($0.value))" }.sorted()
      .joined(separator: "&")
    return HTTPClientRequest(
      method: .post, url: "", headers: ["Content-Type": "application/x-www-form-urlencoded; charset=utf-8"],
      body: Array(form.utf8), timeout: .seconds(30))
  }
}
