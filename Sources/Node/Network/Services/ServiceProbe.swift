internal import Codec
internal import GRPC
internal import HTTP
internal import Model
internal import Net
internal import Transport

/// Asks services how they do. All questions of a client share one thread, which waits for none of them: a service that does
/// not answer costs nobody else anything.
package struct ServiceProbe: Sendable {
  private let client = HTTPClient(configuration: Self.configuration)

  package init() {}

  /// A longer answer is taken at its word before its end.
  private static let longestAnswer = 64 << 10
  /// So much of the body is shown for a status other than 200.
  private static let longestOutput = 1 << 10
  /// A check fails when it is redirected more often.
  private static let maximumRedirects: Int = 10

  private static var configuration: HTTPClientConfiguration {
    var configuration = HTTPClientConfiguration()
    // What runs on this node is asked directly, and is left free for others between two questions.
    configuration.usesProxy = false
    configuration.keepsConnections = false
    configuration.bufferBytes = longestAnswer
    configuration.userAgent = "serai-check"
    return configuration
  }

  /// Asks once; the answer is there within the check's timeout. Ends early when the task is cancelled.
  func ask(_ check: PlannedCheck, guardedBy dialGuard: DialGuard? = nil) async -> CheckBoard.Outcome {
    let host = check.address.contains(":") ? "[\(check.address)]" : check.address
    let timeout = Duration.nanoseconds(check.timeout.count)
    do throws(HTTPClientError) {
      switch check.kind {
      case .invalid(let problem): return CheckBoard.Outcome(isSuccess: false, output: "nomad: \(problem)")
      case .script: return CheckBoard.Outcome(isSuccess: false, output: "nomad: a script runs only in its task")
      case .grpc(let service, let isTLS, let skipsVerify):
        return await askHealth(of: service, check, isTLS: isTLS, skipsVerify: skipsVerify, dialGuard)
      case .tcp:
        try await client.connect(to: "http://\(host):\(check.port)", timeout: timeout, guardedBy: dialGuard)
        return CheckBoard.Outcome(isSuccess: true, output: "nomad: tcp ok")
      case .http(let path, let method, let header, let body, let isTLS, let skipsVerify):
        var request = HTTPClientRequest(
          method: HTTPMethod(rawValue: method), url: "\(isTLS ? "https" : "http")://\(host):\(check.port)\(path)",
          body: body.isEmpty && method != "POST" ? nil : Array(body.utf8), timeout: timeout)
        for (name, values) in header.sorted(by: { $0.key < $1.key }) {
          for value in values { request.headers.append(name, value) }
        }
        request.dialGuard = dialGuard
        var tls = HTTPClientConfiguration.TLS()
        tls.skipVerify = skipsVerify
        tls.serverName = check.tlsServerName
        return try await ask(request, tls, isConsul: check.isConsul)
      }
    } catch {
      return CheckBoard.Outcome(isSuccess: false, output: "nomad: \(error.message)")
    }
  }

  /// Asks by gRPC's health checking protocol, at each address of the host until one can be reached.
  private func askHealth(
    of service: String, _ check: PlannedCheck, isTLS: Bool, skipsVerify: Bool, _ dialGuard: DialGuard?
  ) async -> CheckBoard.Outcome {
    let place: HostPort = HostPort(host: check.address, port: UInt16(clamping: check.port))
    if let refusal = dialGuard?.refusal(of: place) {
      return CheckBoard.Outcome(isSuccess: false, output: "nomad: \(refusal)")
    }
    let deadline = ContinuousClock.now + .nanoseconds(check.timeout.count)
    let hostName = IPAddress(check.address) == nil ? check.address : nil
    let tls = isTLS ? GRPCTLS(serverName: check.tlsServerName ?? hostName, skipsVerification: skipsVerify) : nil
    let addresses: [SocketAddress]
    do throws(RPCError) {
      addresses = try await Resolver.addresses(check.address, UInt16(clamping: check.port))
    } catch {
      return CheckBoard.Outcome(isSuccess: false, output: "nomad: \(error.message)")
    }
    var problem = "\(check.address) has no address"
    for address in addresses {
      if let refusal = dialGuard?.refusal(of: place, at: address.ip) {
        problem = refusal
        continue
      }
      let channel = GRPCChannel(.tcp(host: address.host, port: check.port, origin: dialGuard), tls: tls)
      defer { channel.close() }
      do throws(GRPCStatus) {
        let isServing = try await channel.isServing(
          service: service, timeout: ContinuousClock.now.duration(to: deadline))
        return CheckBoard.Outcome(
          isSuccess: isServing, output: isServing ? "nomad: grpc ok" : "nomad: grpc not serving")
      } catch {
        problem = error.description
        if error.code != .unavailable { break }
      }
    }
    return CheckBoard.Outcome(isSuccess: false, output: "nomad: \(problem)")
  }

  /// The status of the last response, after redirects, decides. For provider `nomad` all below 400 pass; for `consul` those
  /// of 200 to 299 pass and 429 warns.
  private func ask(
    _ request: HTTPClientRequest, _ tls: HTTPClientConfiguration.TLS, isConsul: Bool
  ) async throws(HTTPClientError) -> CheckBoard.Outcome {
    let response = try await follow(request, tls, followsAll: isConsul)
    let status = response.status.rawValue
    let isSuccess = (200..<(isConsul ? 300 : 400)).contains(status)
    var (count, shown) = (0, [UInt8]())
    var chunks = response.makeAsyncIterator()
    do throws(HTTPClientError) {
      while count < Self.longestAnswer, let chunk = try await chunks.next() {
        count += chunk.count
        if status != 200 { shown += chunk.prefix(Self.longestOutput - shown.count) }
      }
    } catch {
      // Python's servers, for one, end a TLS connection without saying so: the status is what counts, and it is there.
      guard error.kind == .broken else { throw error }
    }
    let summary = isSuccess ? "nomad: http ok" : "nomad: http status \(status)"
    return CheckBoard.Outcome(
      status: isSuccess ? .passing : isConsul && status == 429 ? .warning : .critical, statusCode: status,
      output: shown.isEmpty ? summary : String(decoding: shown, as: UTF8.self)
    )
  }

  /// Sends a request and follows 301, 302 and 303 with GET, all within the request's timeout. libcurl's own following
  /// would keep a method such as PUT.
  /// - Parameter followsAll: 307 and 308 too, with the same method and body, as Consul does and Nomad does not.
  private func follow(
    _ first: HTTPClientRequest, _ tls: HTTPClientConfiguration.TLS, followsAll: Bool
  ) async throws(HTTPClientError) -> HTTPClientResponse {
    var request = first
    let start = ContinuousClock.now
    for _ in 0...Self.maximumRedirects {
      let response = try await client.request(request, tls: tls)
      let repeats = followsAll && [307, 308].contains(response.status.rawValue)
      guard var next = request.redirected(by: repeats ? HTTPStatus(302) : response.status, response.headers) else {
        return response
      }
      if repeats { (next.method, next.body) = (request.method, request.body) }
      request = next
      request.timeout = first.timeout.map { max($0 - start.duration(to: .now), .milliseconds(1)) }
    }
    throw HTTPClientError(
      .limit, "\(first.method) \(first.url) failed: redirected more than \(Self.maximumRedirects) times")
  }
}
