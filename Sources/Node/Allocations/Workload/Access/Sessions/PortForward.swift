internal import Async
public import HTTP
internal import Linux
internal import Model

/// The TCP port of an allocation that `alloc port-forward` connects to.
public struct PortForward: Sendable, Equatable {
  /// The network namespace to connect from; nil for the host's.
  package var namespacePath: String?
  /// Tried in order.
  package var addresses: [String]
  package var port: UInt16

  private static let connectTimeoutMilliseconds: Int32 = 10_000

  /// Any port inside a network namespace. Its own addresses are tried for a program that does not listen on loopback.
  /// - Parameter wanted: a label or a number.
  package init(_ wanted: String, in network: OwnNetwork, ports: [TaskEnvironmentInput.Port]) throws(ClientError) {
    let labelled = ports.first { $0.label == wanted }.map { network.containerPort(of: $0) }
    guard let number = (labelled ?? Int(wanted)).flatMap({ UInt16(exactly: $0) }), number > 0 else {
      throw ClientError(
        .invalid, "\"\(wanted)\" is neither a port number nor a port of the allocation: \(Self.describe(ports))")
    }
    namespacePath = network.namespacePath
    addresses = ["127.0.0.1", network.status.address, "::1", network.status.addressIPv6].filter { !$0.isEmpty }
    port = number
  }

  /// One of the allocation's own ports on the host.
  package init(_ wanted: String, onHost ports: [TaskEnvironmentInput.Port]) throws(ClientError) {
    guard let own = ports.first(where: { $0.label == wanted }) ?? ports.first(where: { $0.hostPort == Int(wanted) }),
      let number = UInt16(exactly: own.hostPort)
    else {
      throw ClientError(
        .forbidden,
        "port \"\(wanted)\" is not one of the allocation's, and on the host's network only those can be forwarded: "
          + Self.describe(ports))
    }
    addresses = [own.hostIP, "127.0.0.1"].filter { !$0.isEmpty }
    port = number
  }

  private static func describe(_ ports: [TaskEnvironmentInput.Port]) -> String {
    if ports.isEmpty { return "its network block declares no port" }
    return "it has " + ports.map { "\($0.label) (\($0.hostPort))" }.joined(separator: ", ")
  }

  /// Opens a connection, which the caller must close.
  public func connect() async throws(ClientError) -> HTTPUpgradedSocket {
    do { return try await DetachedThread.run(named: "port-forward", connectOnThisThread) } catch {
      if (error as? SystemError)?.errno == .connectionRefused {
        throw ClientError(.conflict, "nothing in the allocation listens on port \(port)")
      }
      throw ClientError(.system, "\(error)")
    }
  }

  private func connectOnThisThread() throws(SystemError) -> HTTPUpgradedSocket {
    if let namespacePath { try CurrentProcess.join(try FileDescriptor.open(namespacePath, [.readOnly]), .network) }
    var first: SystemError?
    for address in addresses {
      do throws(SystemError) {
        return try HTTPUpgradedSocket.connect(
          host: address, port: port, timeoutMilliseconds: Self.connectTimeoutMilliseconds)
      } catch {
        first = first ?? error
      }
    }
    throw first ?? SystemError("connect", String(port), .connectionRefused)
  }
}
