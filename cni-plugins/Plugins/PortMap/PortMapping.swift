package import Codec
public import Net

/// A port of the host that leads to a port of a container.
public struct PortMapping: Hashable, Sendable {
  /// A protocol with ports.
  public enum Transport: String, CaseIterable, Sendable { case tcp, udp, sctp }

  /// The port that clients connect to.
  public var hostPort: UInt16
  /// The port in the container.
  public var containerPort: UInt16
  /// The protocol.
  public var transport: Transport
  /// The only host address that answers. nil means all of them, and 0.0.0.0 or :: all of one family.
  public var hostAddress: IPAddress?

  /// Describes a mapping.
  public init(hostPort: UInt16, containerPort: UInt16, transport: Transport, hostAddress: IPAddress? = nil) {
    self.hostPort = hostPort
    self.containerPort = containerPort
    self.transport = transport
    self.hostAddress = hostAddress
  }

  /// From an element of the capability `portMappings`.
  package init(_ value: ConfigValue) throws(CNIError) {
    func port(_ key: String) throws(CNIError) -> UInt16 {
      guard let number = try value[key].integer(in: 1...65535) else { throw value[key].invalid("a port number") }
      return UInt16(number)
    }
    self.init(
      hostPort: try port("hostPort"), containerPort: try port("containerPort"),
      transport: try value["protocol"].parse("tcp, udp or sctp") { Transport(rawValue: $0.lowercased()) } ?? .tcp,
      hostAddress: try value["hostIP"].address())
  }

  package var json: JSONValue {
    .members([
      "hostPort": .number(hostPort), "containerPort": .number(containerPort), "protocol": .string(transport.rawValue),
      "hostIP": .text(hostAddress),
    ])
  }

  /// `hostAddress` unless it is a wildcard.
  package var specificAddress: IPAddress? { hostAddress.flatMap { $0.isUnspecified ? nil : $0 } }

  func applies(to family: IPAddress.Family) -> Bool { hostAddress.map { $0.family == family } ?? true }
}
