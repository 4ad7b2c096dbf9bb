internal import API
internal import HTTP
internal import Linux
internal import Log
internal import Net
internal import WebUI

/// The API on Unix sockets, for the command line on this host. It has no TLS.
struct OperatorSocket: Sendable {
  let server: HTTPServer
  /// The sockets close when these are released.
  private let listeners: [HTTPListener]

  /// Listens for each HTTP address of the agent. Nil for an open API, where nobody needs to be named.
  init?(_ settings: Settings, port: UInt16, logger: Logger, api: @escaping @Sendable () -> API?) throws {
    guard settings.configuration.acl.enabled != false else { return nil }

    // This way must not lead other users around the demand for a certificate.
    let isForOperatorsOnly = settings.configuration.tls.enableHTTP && settings.configuration.tls.verifyHTTPSClient
    let admits: @Sendable (HTTPRequest) async -> Bool = { request in
      isForOperatorsOnly ? await request.peer?.isOperator(sending: request) == true : true
    }

    var configuration = HTTPServerConfiguration(addresses: [])
    configuration.threads = 1
    configuration.maxConnectionsPerClient = settings.configuration.limits.httpMaxConnsPerClient
    configuration.largeBodies = HTTPOverRPC.largeBodies
    configuration.responseHeaders = settings.configuration.httpHeaders
    configuration.makePeer = OperatorCheck.overUnixSocket
    configuration.onRefusedBody = { api()?.noteRefusal(of: $0, $1) }
    configuration.screen = { head, length in
      let screening = api()?.screen(head, length: length) ?? .decided(.refuse(.agentIsStarting))
      guard isForOperatorsOnly else { return screening }
      return .pending { await admits(head) ? await screening.verdict : .refuse(Self.refusal) }
    }

    let ui = settings.webUI(verifiesClients: isForOperatorsOnly)
    let server = try HTTPServer(configuration: configuration) { request in
      let handling = ui.handling(of: request) ?? api()?.handling(of: request) ?? .inline { .agentIsStarting }
      return isForOperatorsOnly ? handling.refusing(with: Self.refusal, unless: { await admits(request) }) : handling
    }
    try server.startWithoutAddresses()

    self.server = server
    listeners = settings.operatorAddresses(port: port).compactMap { address, host in
      do {
        let name = try HTTPAddress(parsing: address).operatorSocketName
        return try server.listen(atUnixPath: "@" + name, peer: host)
      } catch {
        // Any user can take an abstract name, and must not keep the agent from starting with that.
        logger.warn("commands of this host will use TCP", ["address": address, "error": "\(error)"])
        return nil
      }
    }
  }

  private static let refusal: HTTPResponse = .text(
    "Permission denied: this agent asks for a certificate. Run serai as root or in the group serai, or set NOMAD_ADDR "
      + "to its https address and NOMAD_CLIENT_CERT", status: .forbidden)
}

extension Settings {
  /// The values of `NOMAD_ADDR` for which a command finds the Unix socket, each with its host.
  func operatorAddresses(port: UInt16) -> [(address: String, host: String)] {
    let hosts = Set(httpHosts.flatMap { IPAddress($0)?.isUnspecified == true ? ["127.0.0.1", advertisedHost] : [$0] })
    return hosts.sorted().compactMap { host in
      let place = hostPort(host, port)
      guard configuration.tls.enableHTTP else { return ("http://" + place, host) }
      guard IPAddress(host)?.isLoopback == true else { return ("https://" + place, host) }

      // On loopback the kernel names the caller of HTTPS too, so only a command without any settings needs the socket.
      return place == "127.0.0.1:4646" ? ("http://" + place, host) : nil
    }
  }
}
