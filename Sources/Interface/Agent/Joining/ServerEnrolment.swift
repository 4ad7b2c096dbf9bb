internal import Async
internal import ClusterTrust
internal import Codec
internal import Linux
internal import Locks
internal import Net
internal import Server
internal import Transport

/// The new server's end of `Enrolment`.
struct ServerEnrolment: Sendable {
  let token: JoinToken
  let invitation: JoinToken.Invitation

  /// The machines of a cluster are often set up at once, so the issuer may still be starting.
  private static let patience: Duration = .seconds(300)
  private static let checkTimeout: Duration = .seconds(2)

  private var issuerAddress: String { token.fields.servers.first ?? "" }

  /// Trades the token for the cluster's keys. Blocks, so it is for a command's main thread.
  /// - Parameter onWait: told once why the issuer does not answer yet.
  func run(onWait: @escaping @Sendable (String) -> Void) throws -> Enrolment.Answer {
    try Self.blocking { try await ask(onWait: onWait) }
  }

  /// Whether a server says that a client's token was revoked. A client may be set up before its servers, so silence is no. Blocks.
  static func isRevoked(_ token: JoinToken) throws -> Bool {
    try blocking {
      var request = Enrolment.Request()
      request.token = token.text
      request.isCheck = true
      let endpoint = try endpoint(for: token, region: token.fields.region)
      do {
        let (_, connection) = try await endpoint.connect(
          toAnyOf: token.fields.servers, hedgeDelay: .milliseconds(200), timeout: checkTimeout)
        _ = try await connection.call(method: Enrolment.method, body: Binary.encode(request), timeout: checkTimeout)
        return false
      } catch {
        return (error as? RPCError)?.message.contains(Enrolment.revocation) == true
      }
    }
  }

  private static func blocking<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) throws -> Value {
    let outcome = Mutex<Result<Value, any Error>>(.failure(CancellationError()))
    let done = Semaphore()
    Task {
      do {
        let answer = try await body()
        outcome.withLock { $0 = .success(answer) }
      } catch {
        outcome.withLock { $0 = .failure(error) }
      }
      done.signal()
    }
    done.wait()
    return try outcome.withLock { $0 }.get()
  }

  /// The command ends soon after its call, and the endpoint with it.
  private static func endpoint(for token: JoinToken, region: String) throws -> RPCEndpoint {
    var configuration = RPCConfiguration(ourselves: RPCPeer(role: .tool, region: region, name: Settings.hostName()))
    configuration.security = try token.security(forServersOf: region)
    return try RPCEndpoint(configuration: configuration) { _ in throw RPCError(.unimplemented, "this is no agent") }
  }

  private func ask(onWait: (String) -> Void) async throws -> Enrolment.Answer {
    let endpoint = try Self.endpoint(for: token, region: invitation.issuerRegion)
    var request = Enrolment.Request()
    request.token = token.text
    request.attempt = .random()

    let deadline = ContinuousClock.now + Self.patience
    var hasWaited = false
    while true {
      do {
        let connection = try await endpoint.connect(to: issuerAddress)
        let bytes = try await connection.call(
          method: Enrolment.method, body: Binary.encode(request), timeout: .seconds(30))
        return try Binary.decode(Enrolment.Answer.self, fromPeer: bytes)
      } catch let error as RPCError where error.code == .permissionDenied || error.code == .certificate {
        throw ConfigurationError(
          "\(issuerAddress) cannot be joined with this token: \(error.message). Make another with "
            + "`serai setup token -server` on a server")
      } catch {
        guard .now < deadline else {
          throw ConfigurationError("the server at \(issuerAddress) did not answer: \(error)")
        }
        if !hasWaited { onWait("Waiting for the server at \(issuerAddress), whose agent must be started: \(error)") }
        hasWaited = true
        await sleep(for: .seconds(1))
      }
    }
  }
}

extension JoinToken {
  /// This machine's address on the network that leads to the issuer. Nil if the agent advertises that by default, or
  /// the token has a DNS name.
  var ownAddress: String? {
    let own = HostPort(fields.servers.first ?? "", defaultPort: 0).flatMap { OwnAddress.toward($0.host) }
    return own == OwnAddress.outgoing ? nil : own
  }
}
