internal import Codec
internal import Glibc
internal import HTTP
internal import Linux
internal import Model

let allocPortForward = Command(
  path: ["alloc", "port-forward"], arguments: "<allocation> [<local>:]<port>...",
  summary: "Forward local TCP ports to a running allocation",
  details: """
    <port> is a port label or a number. In an allocation with its own network any
    port can be reached; on the host's network only the allocation's own. Without
    <local>, a number is forwarded from the same local port and a label from any
    free one, as with <local> 0. Connections go through the API, so the node need
    not be reachable. The command runs until it is interrupted.
    """,
  flags: [
    .value("bind", "address", "The local IP address to listen on. Default: 127.0.0.1."),
    .value("task", "name", "The task, when several have networks of their own."), verboseFlag,
  ] + someAllocationFlags, completes: .allocations
) { invocation in
  guard invocation.arguments.count >= 2 else {
    throw UsageError("alloc port-forward takes an allocation and ports, such as 8080:http")
  }
  let ports = try invocation.arguments.dropFirst().map { try ForwardedPort($0) }
  // Whatever connects may write.
  let allocation = try givenAllocation(invocation.arguments[0], task: nil, .changing, invocation)
  let forwarders = try ports.map { try PortForwarder($0, to: allocation, invocation) }
  for forwarder in forwarders {
    invocation.terminal.print(
      "Forwarding \(forwarder.listener.address) to port \(forwarder.port) of allocation "
        + allocation.id.description.prefix(8))
  }
  for forwarder in forwarders.dropFirst() { try DetachedThread.start { forwarder.serve() } }
  forwarders.first?.serve()
  return 0
}

/// One `[<local>:]<port>` argument.
struct ForwardedPort: Equatable {
  /// 0 for any free port.
  let local: UInt16
  /// A label or a number.
  let remote: String

  init(_ text: String) throws(UsageError) {
    let parts = text.split(separator: ":", omittingEmptySubsequences: false).map { String($0) }
    guard parts.count <= 2, let remote = parts.last, !remote.isEmpty else {
      throw UsageError("\"\(text)\" is not [<local>:]<port>, such as 8080:http; -bind sets the local address")
    }
    let local: UInt16? = parts.count == 1 ? UInt16(remote) ?? 0 : parts[0].isEmpty ? 0 : UInt16(parts[0])
    guard let local else { throw UsageError("the local port in \"\(text)\" is not a number from 0 to 65535") }
    (self.local, self.remote) = (local, remote)
  }
}

/// Accepts connections on one local port and opens a WebSocket for each.
private struct PortForwarder: Sendable {
  let listener: TCPListener
  let port: String
  private let path: String
  private let query: [String: String]
  private let namespace: String
  private let client: APIClient
  private let terminal: Terminal

  /// - Throws: if the node refuses the port, or the local port can't be had.
  init(_ forwarded: ForwardedPort, to allocation: Allocation, _ invocation: Invocation) throws {
    (port, namespace) = (forwarded.remote, allocation.namespace)
    (client, terminal) = (invocation.client, invocation.terminal)
    path = "/v1/client/allocation/\(allocation.id)/port-forward"
    query = ["port": forwarded.remote, "task": invocation.parsed.value("task") ?? ""]
    do {
      let _: JSONObject = try client.get(path, query, namespace: namespace)
    } catch let error as APIError where error.status == HTTPStatus(426) {
      // "Upgrade Required": the port is accepted, and no connection to it was made.
    }
    listener = try TCPListener(host: invocation.parsed.value("bind") ?? "127.0.0.1", port: forwarded.local)
  }

  /// Blocks until the process is ended.
  func serve() {
    while true {
      do throws(SystemError) {
        let connection = try listener.accept()
        Task { await forward(connection) }
      } catch {
        terminal.printError("Error: \(error)")
        // Usually there are no descriptors left, until a connection ends.
        sleep(1)
      }
    }
  }

  private func forward(_ connection: HTTPUpgradedSocket) async {
    defer { connection.close() }
    do {
      let socket = try await client.webSocket(path, query, namespace: namespace)
      await WebSocketTunnel(socket, connection).run()
      if let reason = socket.closeReason { terminal.printError("Error forwarding to port \(port): \(reason)") }
    } catch {
      terminal.printError("Error forwarding to port \(port): \(error)")
    }
  }
}
