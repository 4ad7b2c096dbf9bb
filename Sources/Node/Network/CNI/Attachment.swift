public import CNIPlugins
public import Net

/// What a network namespace is connected to.
public enum NetworkMode: Hashable, Sendable {
  /// Nothing: it has only its loopback interface.
  case none
  /// The built-in bridge.
  case bridge
  /// The CNI network of that name.
  case cni(String)
}

/// The network that an allocation asks for.
public struct AttachmentRequest: Equatable, Sendable {
  /// Names the namespace's file, and is the container ID for plugins.
  public var id: String
  /// What to connect to.
  public var mode: NetworkMode
  /// The host ports that lead into the namespace.
  public var ports: [PortMapping] = []
  /// The host's addresses at which the ports are advertised. A port that another program holds there fails the request;
  /// any other address is left to that program.
  public var ownAddresses: Set<IPAddress> = []
  /// The addresses that a CNI network is to give it; empty for any.
  public var addresses: [IPAddress] = []
  /// Who the attachment belongs to, for `BridgeSettings.isolatesTenants`.
  public var tenant: String = ""
  /// Whether it is cut off from other tenants also without that setting.
  public var isIsolated: Bool = false
  /// `CNI_ARGS` for the plugins of a CNI network.
  public var arguments: [String: String] = [:]

  /// A request without ports.
  public init(id: String, mode: NetworkMode) {
    self.id = id
    self.mode = mode
  }

  func validate() throws(CNIError) {
    guard isValidIdentifier(id), id.utf8.count <= 128 else {
      throw CNIError(.invalidEnvironment, "the ID \(quoted(id)) is invalid: \(identifierRule), at most 128 of them")
    }
    guard !ports.contains(where: { $0.hostPort == 0 || $0.containerPort == 0 }) else {
      throw CNIError(.invalidConfiguration, "port 0 cannot be mapped: use a port from 1 to 65535")
    }
    guard case .cni = mode else { return }
    for (key, value) in arguments.sorted(by: { $0.key < $1.key })
    where key.isEmpty || key.utf8.contains(UInt8(ascii: "="))
      || (key + value).utf8.contains(where: { $0 == 0x3b || $0 == 0 })
    {
      throw CNIError(
        .invalidEnvironment,
        "the CNI argument \(quoted(key)) = \(quoted(value)) cannot be passed in CNI_ARGS: "
          + "use no \";\" or NUL, and a key that is not empty and has no \"=\"")
    }
  }
}

/// A network namespace that is ready for tasks.
public struct Attachment: Equatable, Sendable {
  /// The request's ID.
  public let id: String
  /// The file that the namespace is mounted on.
  public let namespacePath: String
  /// The interface in the namespace that has the addresses.
  public let interfaceName: String
  /// Its IPv4 address.
  public let address: IPAddress?
  /// Its IPv6 address.
  public let addressIPv6: IPAddress?
  /// The resolver settings that the plugins of a CNI network returned.
  public let dns: DNSSettings
  /// The host ports that are left to another program on some address.
  public let sharedPorts: [UInt16]
}

/// The name of the interface in every namespace.
let containerInterface: String = "eth0"
