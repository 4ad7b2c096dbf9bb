internal import ConsulAPI
internal import Fingerprint

/// Options that are looked up when the agent starts: `bind_addr = "{{ GetInterfaceIP \"eth0\" }}"`.
enum AddressTemplate {
  /// Evaluates the templates in the options that name addresses and interfaces.
  /// - Parameter looksAtHost: false to check only their syntax, for files that are meant for another host; each then
  ///   stands for the loopback address.
  static func fill(_ configuration: inout AgentConfiguration, looksAtHost: Bool = true) throws(ConfigurationError) {
    func fill(_ text: inout String, _ option: String, allowsSeveral: Bool = false) throws(ConfigurationError) {
      guard text.contains("{{") else { return }
      let found = try values(of: text, option, looksAtHost)
      guard found.count == 1 || allowsSeveral && !found.isEmpty else {
        throw ConfigurationError(
          "\(option): \"\(text)\" finds "
            + (found.isEmpty
              ? "nothing on this host: compare it with `ip address`"
              : "several values (\(found.joined(separator: ", "))): choose one with `limit 1`"))
      }
      text = found.joined(separator: " ")
    }
    func fill(list: inout [String], _ option: String) throws(ConfigurationError) {
      for index in list.indices { try fill(&list[index], option) }
    }
    try fill(&configuration.bindAddr, "bind_addr")
    try fill(&configuration.addresses.http, "addresses.http", allowsSeveral: true)
    try fill(&configuration.addresses.dns, "addresses.dns")
    try fill(&configuration.addresses.consulAPI, "addresses.consul_api", allowsSeveral: true)
    try fill(&configuration.addresses.rpc, "addresses.rpc")
    try fill(&configuration.addresses.serf, "addresses.serf")
    try fill(&configuration.advertise.http, "advertise.http")
    try fill(&configuration.advertise.rpc, "advertise.rpc")
    try fill(&configuration.advertise.serf, "advertise.serf")
    try fill(&configuration.client.networkInterface, "client.network_interface")
    try fill(list: &configuration.client.servers, "client.servers")
    try fill(list: &configuration.client.serverJoin.retryJoin, "client.server_join.retry_join")
    try fill(list: &configuration.server.serverJoin.retryJoin, "server.server_join.retry_join")
    for index in configuration.consuls.indices {
      try fill(&configuration.consuls[index].address, "consul.address")
      try fill(&configuration.consuls[index].grpcAddress, "consul.grpc_address")
    }
    for (name, var network) in configuration.client.hostNetworks {
      try fill(&network.interface, "client.host_network.\(name).interface")
      configuration.client.hostNetworks[name] = network
    }
  }

  private static func values(of text: String, _ option: String, _ looksAtHost: Bool) throws(ConfigurationError)
    -> [String]
  {
    do throws(SockaddrTemplate.Failure) {
      guard looksAtHost else {
        try SockaddrTemplate.check(text)
        return ["127.0.0.1"]
      }
      let result = try SockaddrTemplate.evaluate(text, allowsLoopback: true)
      // What is left of "{{ … }}:4647" when the template finds nothing.
      if result.hasPrefix(":"), !result.hasPrefix("::") { return [] }
      return result.split(whereSeparator: \.isWhitespace).map(String.init)
    } catch {
      throw ConfigurationError("\(option): \(error)")
    }
  }
}
