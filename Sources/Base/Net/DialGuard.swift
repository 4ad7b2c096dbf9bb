/// Decides where the agent may connect on behalf of a job.
public final class DialGuard: Sendable, Hashable {
  /// Says why a connection is refused, or nil. `address` is nil before the host's name is looked up.
  public typealias Decision = @Sendable (_ place: HostPort, _ address: IPAddress?) -> String?

  /// Calls `open` inside a network namespace, on the calling thread; or not at all, if it cannot enter.
  public typealias Network = @Sendable (_ open: () -> Void) -> Void

  private let decide: Decision
  private let network: Network?

  /// `decide` must not block. Without `network`, connections come from the host's.
  public init(_ decide: @escaping Decision, network: Network? = nil) {
    self.decide = decide
    self.network = network
  }

  /// Opens a socket in the network that connections come from; nil if that cannot be entered.
  public func inNetwork<Socket>(_ open: () -> Socket) -> Socket? {
    guard let network else { return open() }
    var socket: Socket?
    network { socket = open() }
    return socket
  }

  /// Why a host may not be looked up or connected to; nil if it may. Ask again with each address that is found.
  public func refusal(of place: HostPort, at found: IPAddress? = nil) -> String? {
    // The resolver also takes forms such as 2130706433 for addresses.
    let address: IPAddress? =
      found ?? (try? SocketAddress.resolve(place.host, port: place.port, numericOnly: true))?.first?.ip
    let shown: String = address.flatMap { "\($0)" == place.host ? nil : " (\($0))" } ?? ""
    return decide(place, address?.unmapped).map { "connecting to \(place)\(shown) is refused: \($0)" }
  }

  /// By identity.
  public static func == (left: DialGuard, right: DialGuard) -> Bool { left === right }

  /// By identity.
  public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
