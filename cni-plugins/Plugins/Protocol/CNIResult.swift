package import Codec
package import Net
package import Netlink

/// The resolver settings that a network asks for.
public struct DNSSettings: Equatable, Sendable {
  /// The addresses of name servers.
  public var nameservers: [String] = []
  /// The local domain.
  public var domain: String = ""
  /// The domains to search for short names.
  public var search: [String] = []
  /// Options as in resolv.conf(5).
  public var options: [String] = []

  /// No settings.
  public init() {}

  package init(_ value: ConfigValue) throws(CNIError) {
    nameservers = try value["nameservers"].strings()
    domain = try value["domain"].string() ?? ""
    search = try value["search"].strings()
    options = try value["options"].strings()
  }

  /// From the text of a resolv.conf(5).
  package init(resolverConfiguration text: String) {
    for line in text.split(whereSeparator: \.isNewline) {
      let words: [String] = line.split(whereSeparator: \.isWhitespace).map(String.init)
      guard words.count > 1 else { continue }
      switch words[0] {
      case "nameserver": nameservers.append(words[1])
      case "domain": domain = words[1]
      case "search": search += words.dropFirst()
      case "options": options += words.dropFirst()
      default: break
      }
    }
  }

  var json: JSONValue {
    .members([
      "nameservers": .list(nameservers.map(JSONValue.string)), "domain": .text(domain),
      "search": .list(search.map(JSONValue.string)), "options": .list(options.map(JSONValue.string)),
    ])
  }
}

/// What a successful ADD prints.
package struct CNIResult: Equatable, Sendable {
  package struct Interface: Equatable, Sendable {
    package var name: String
    package var mac: String?
    package var mtu: Int?
    /// The namespace's path, for an interface in the container.
    package var sandbox: String?
  }

  package struct Address: Equatable, Sendable {
    package var address: IPNetwork
    package var gateway: IPAddress?
    /// An index into `interfaces`.
    package var interface: Int?
  }

  package var interfaces: [Interface] = []
  package var addresses: [Address] = []
  package var routes: [Route] = []
  package var dns: DNSSettings = DNSSettings()

  package init() {}

  /// Reads a result of any version.
  package init(_ value: ConfigValue) throws(CNIError) {
    interfaces = try value["interfaces"].map { element throws(CNIError) in
      Interface(
        name: try element["name"].string() ?? "", mac: try element["mac"].string(),
        mtu: try element["mtu"].integer(in: 0...Int.max), sandbox: try element["sandbox"].string())
    }
    addresses = try value["ips"].map { element throws(CNIError) in
      Address(
        address: try element["address"].network(), gateway: try element["gateway"].address(),
        interface: try element["interface"].integer(in: -1...Int.max))
    }
    routes = try value["routes"].map(Self.route)
    for old in [value["ip4"], value["ip6"]] where old.isPresent {
      addresses.append(Address(address: try old["ip"].network(), gateway: try old["gateway"].address()))
      routes += try old["routes"].map(Self.route)
    }
    dns = try DNSSettings(value["dns"])
  }

  static func route(_ value: ConfigValue) throws(CNIError) -> Route {
    func number(_ key: String) throws(CNIError) -> UInt32? {
      try value[key].integer(in: 0...0xffff_ffff).map(UInt32.init)
    }
    var route = Route(to: try value["dst"].network(), via: try value["gw"].address(), link: nil)
    if let gateway = route.gateway, gateway.family != route.destination.family {
      throw value["gw"].invalid("an address of the same family as \"dst\"")
    }
    route.table = try number("table") ?? Route.mainTable
    route.priority = try number("priority")
    route.mtu = try number("mtu")
    route.advertisedMSS = try number("advmss")
    route.scope = try value["scope"].integer(in: 0...255).map(UInt8.init)
    return route
  }

  /// The addresses in the container, those of the interface `name` first. Loopback addresses are left out.
  package func containerAddresses(preferring name: String) -> [IPNetwork] {
    func interface(of entry: Address) -> Interface? {
      entry.interface.flatMap { interfaces.indices.contains($0) ? interfaces[$0] : nil }
    }
    let inside = addresses.filter { entry in
      !entry.address.address.isLoopback && (interface(of: entry).map { $0.sandbox != nil || $0.name == name } ?? true)
    }
    return (inside.filter { interface(of: $0)?.name == name } + inside.filter { interface(of: $0)?.name != name })
      .map(\.address)
  }

  package func json(version: CNIVersion) -> JSONValue {
    func recent(_ value: (some BinaryInteger)?) -> JSONValue? { version >= .v110 ? .number(value) : nil }
    let interfaces: [JSONValue] = interfaces.map {
      .members(["name": .string($0.name), "mac": .text($0.mac), "mtu": recent($0.mtu), "sandbox": .text($0.sandbox)])
    }
    let addresses: [JSONValue] = addresses.map { entry in
      let family: JSONValue = entry.address.family == .ipv4 ? "4" : "6"
      return .members([
        "version": version < .v100 ? family : nil, "interface": .number(entry.interface),
        "address": .text(entry.address), "gateway": .text(entry.gateway),
      ])
    }
    let routes: [JSONValue] = routes.map { route in
      let table: UInt32? = route.table == Route.mainTable ? nil : route.table
      return .members([
        "dst": .text(route.destination), "gw": .text(route.gateway), "mtu": recent(route.mtu),
        "advmss": recent(route.advertisedMSS), "priority": recent(route.priority), "table": recent(table),
        "scope": recent(route.scope),
      ])
    }
    return .members([
      "cniVersion": .string(version.rawValue), "interfaces": .list(interfaces), "ips": .list(addresses),
      "routes": .list(routes), "dns": dns.json,
    ])
  }
}
