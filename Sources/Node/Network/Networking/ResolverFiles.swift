internal import Drivers
package import Model
internal import Net
internal import Services
internal import Workload

/// Decides a task's host name and what its `/etc/hosts` and `/etc/resolv.conf` hold. Pure.
package struct ResolverFiles {
  /// The group's `network` block, interpolated.
  package var group: NetworkResource = NetworkResource()
  var request: TaskNetworkRequest = TaskNetworkRequest()
  /// The namespace that the task joins; nil for the host's network and for a group with mode `none`.
  var network: OwnNetwork?
  /// Whether the task shares the host's network namespace.
  var isOnHost: Bool = true
  /// The first characters of the allocation's id, the host name of an image that is given none.
  var shortID: String = ""
  /// What `host-gateway` stands for in extra hosts.
  var gateway: String = ""
  /// Whether a port is mapped to port 53 of the namespace.
  var servesDNS: Bool = false
  /// Whether the client answers for the domain `consul`.
  var answersCatalog: Bool = false
  /// Whether a network policy has to see every query.
  var hasPolicy: Bool = false

  /// Whether the task is in the group's namespace.
  var isInGroup: Bool = false
  /// The `extra_hosts` of the group's `sidecar_task` blocks.
  var sidecarHosts: [String] = []
  /// The group's `localNames`, for a task in its namespace.
  var localNames: [String: String] = [:]

  var extraHosts: [String] { request.extraHosts + (isInGroup ? sidecarHosts : []) }

  /// Whether the task has the same `/etc/hosts` as the group's other containers.
  var sharesHosts: Bool { isInGroup && request.hasImageRoot }

  /// nil leaves the host's.
  var hostname: String? {
    if !request.hostname.isEmpty { return request.hostname }
    if isOnHost { return nil }
    return !group.hostname.isEmpty ? group.hostname : request.hasImageRoot ? shortID : nil
  }

  /// The text of `/etc/hosts`; nil when the one in the task's root will do.
  /// - Parameter host: reads the host's file.
  func hosts(host: () -> String) throws(ClientError) -> String? {
    guard request.hasImageRoot || hostname != nil || !extraHosts.isEmpty || !localNames.isEmpty else { return nil }
    var lines: [String] = []
    if let hostname {
      guard NetworkResource.isHostname(hostname) else {
        throw ClientError(
          .invalid,
          "hostname is \(hostname.debugDescription): use at most 64 letters, digits, dots, hyphens and underscores")
      }
      let addresses = [network?.status.address ?? "", network?.status.addressIPv6 ?? ""].filter { !$0.isEmpty }
      // `hostname -s` must resolve too.
      let names: String = hostname + (hostname.firstIndex(of: ".").map { " " + hostname[..<$0] } ?? "")
      lines += (addresses.isEmpty ? ["127.0.1.1"] : addresses).map { "\($0)\t\(names)" }
    }
    for entry in extraHosts { lines.append(try line(ofExtraHost: entry)) }
    lines += localLines(after: lines)
    let own = lines.map { $0 + "\n" }.joined()
    // The task's own lines come first, because the first match wins.
    if isOnHost || !request.hasImageRoot { return own + host() }
    return "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n" + own
  }

  /// The lines of the `localNames` that the job has not given another address.
  private func localLines(after lines: [String]) -> [String] {
    let taken: Set<String> = Set(
      lines.flatMap { $0.lowercased().split(whereSeparator: \.isWhitespace).map(String.init) })
    return localNames.filter { !taken.contains($0.key) && $0.key != "localhost" }.sorted(by: <).map { name, address in
      // The first name of the first line is the answer to a reverse lookup, by which databases grant access.
      address == "127.0.0.1" ? "\(address)\tlocalhost \(name)" : "\(address)\t\(name)"
    }
  }

  private func line(ofExtraHost entry: String) throws(ClientError) -> String {
    if let line = TaskNetworkRequest.line(ofExtraHost: entry, gateway: gateway) { return line }
    throw ClientError(.invalid, TaskNetworkRequest.problem(ofExtraHost: entry))
  }

  /// What the CNI result, the group and the task say about the resolver; later ones win, list by list.
  private var overrides: [DNSConfig] {
    [network?.status.dns].compactMap { $0 }.filter { $0 != DNSConfig() } + jobOverrides
  }

  /// The group's `dns` block and the task's own settings.
  private var jobOverrides: [DNSConfig] {
    var own = DNSConfig()
    (own.servers, own.searches, own.options) = (request.dnsServers, request.dnsSearches, request.dnsOptions)
    return [group.dns, own].compactMap { $0 }.filter { $0 != DNSConfig() }
  }

  /// Whether the job names no servers, so that the running task's file follows the host's.
  var followsHost: Bool {
    jobOverrides.allSatisfy { $0.servers.allSatisfy(\.isEmpty) } && (isOnHost || network != nil)
  }

  /// How long the task waits for a name server.
  func timeoutSeconds(host: ResolverConfiguration) -> Int {
    overrides.reduce(host) { $0.overridden(by: $1) }.timeoutSeconds
  }

  /// Whether the task could need a `resolv.conf` of its own, so that the host's has to be read.
  var dependsOnHostResolver: Bool { request.hasImageRoot || network != nil || !overrides.isEmpty }

  /// Whether the task has a network of its own and no name servers but the host's.
  private var usesHostServers: Bool {
    network?.address.isEmpty == false && overrides.allSatisfy { $0.servers.allSatisfy(\.isEmpty) }
  }

  /// Whether the task is to ask the client about the domain `consul`.
  var asksCatalog: Bool { usesHostServers && answersCatalog }

  /// Whether the task is to ask the client: for the catalog, or for a name server of the host that it cannot reach from its
  /// namespace.
  func needsRelay(to host: ResolverConfiguration) -> Bool {
    asksCatalog || usesHostServers && (hasPolicy || host.hasLoopbackServer)
  }

  /// The text of `/etc/resolv.conf`; nil when the one in the task's root will do.
  /// - Parameters:
  ///   - relay: the address in the task's namespace where the client answers.
  ///   - upstream: the servers behind the host's local resolver.
  func resolver(host: ResolverConfiguration, relay: String?, upstream: [String]) throws(ClientError) -> String? {
    let isReplaced = needsRelay(to: host)
    guard request.hasImageRoot || isReplaced || !overrides.isEmpty else { return nil }
    for dns in overrides {
      var network = NetworkResource()
      network.dns = dns
      if let problem = network.problemsWithNames(where: { _ in true }).first { throw ClientError(.invalid, problem) }
    }
    var base = isReplaced ? host.outsideOfHost(relay: relay, upstream: upstream) : host
    // After a SERVFAIL a resolver asks the next server of its list, which the host may have dropped since. The relay has
    // asked all current ones, and the standby answers while the agent is down.
    if let relay { base.servers = [relay] }
    return overrides.reduce(base) { $0.overridden(by: $1) }.text
  }
}
