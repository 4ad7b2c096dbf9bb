/// Decides where the agent may connect on behalf of a job.
public final class DialGuard: Sendable, Equatable {
  /// Says why a connection is refused, or nil. `address` is nil before the host's name is looked up.
  public typealias Decision = @Sendable (_ place: HostPort, _ address: IPAddress?) -> String?

  private let decide: Decision

  /// `decide` must not block.
  public init(_ decide: @escaping Decision) { self.decide = decide }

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
}
