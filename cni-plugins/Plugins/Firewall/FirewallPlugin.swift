internal import Codec
internal import Net
internal import Netlink

/// `firewall`: lets a container's own connections, and those to its mapped ports, through the host's firewall.
struct FirewallPlugin: Plugin {
  private enum Backend: String { case iptables, firewalld }

  private enum IngressPolicy: String {
    case open
    /// Containers on other bridges that also have a policy cannot reach this one.
    case sameBridge = "same-bridge"
    /// Nor can those on the same bridge.
    case isolated
  }

  let call: Invocation

  init(_ call: Invocation) { self.call = call }

  func add() throws -> JSONValue {
    let rules = try rules()
    let firewalld = try firewalld()
    if try ingressPolicy() == .isolated {
      for family in rules.keys {
        do { try NetworkSysctl.set("bridge/bridge-nf-call-\(family == .ipv4 ? "ip" : "ip6")tables", to: 1) } catch {
          throw CNIError(
            .unavailable, "ingressPolicy \"isolated\" needs bridged packets filtered: run `modprobe br_netfilter`")
        }
      }
    }
    do {
      for (family, set) in rules { try Iptables(family, programs: call.programs).add(set) }
      for address in try addresses() { try firewalld?.add(address) }
    } catch {
      try? delete()
      throw error
    }
    return call.unchangedResult
  }

  func delete() throws {
    try call.removeRules(.forwarding, knownAs: (try? rules())?.mapValues(\.groups))
    guard let firewalld = try? firewalld() else { return }
    for address in (try? addresses()) ?? [] { try firewalld.remove(address) }
  }

  func check() throws {
    for (family, set) in try rules() { try Iptables(family, programs: call.programs).check(set) }
    let firewalld = try firewalld()
    for address in try addresses() { try firewalld?.check(address) }
  }

  func collectGarbage() throws { try call.collectRules(.forwarding) }

  func status() throws {
    if try firewalld() == nil { try call.requireIptables() }
  }

  private func addresses() throws -> [IPNetwork] {
    try call.previousResult().containerAddresses(preferring: call.key.interfaceName).map { IPNetwork($0.address) }
  }

  private func backend() throws -> Backend? {
    try call.config["backend"].parse("\"iptables\" or \"firewalld\"", Backend.init(rawValue:))
  }

  private func ingressPolicy() throws -> IngressPolicy {
    try call.config["ingressPolicy"].parse("\"open\", \"same-bridge\" or \"isolated\"", IngressPolicy.init(rawValue:))
      ?? .open
  }

  /// Without a `backend` firewalld is told too if it runs.
  private func firewalld() throws -> Firewalld? {
    let backend = try backend()
    guard backend != .iptables else { return nil }
    let firewalld = Firewalld(programs: call.programs, zone: try call.config["firewalldZone"].string() ?? "trusted")
    guard firewalld != nil || backend == nil else {
      throw CNIError(
        .unavailable, "the backend is \"firewalld\", which is not running: run `systemctl start firewalld`")
    }
    return firewalld
  }

  private func rules() throws -> [IPAddress.Family: RuleSet] {
    let adminChain = try call.config["iptablesAdminChainName"].chainName() ?? "CNI-ADMIN"
    let isolation = try isolationRules()
    let usesIptables = try backend() != .firewalld
    let chain = Chain(.filter, call.chainNames.name(.forwarding, call.key))
    let comment = Rule.comment("name: \"\(call.network)\" id: \"\(call.key.containerID)\"")
    return Dictionary(grouping: try addresses(), by: \.family).mapValues { addresses in
      guard usesIptables else { return isolation }
      var set = Forwarding.rules(adminChain: adminChain)
      let accepted: [[String]] =
        addresses.map { ["-s", "\($0)", "-j", "ACCEPT"] }
        + [["-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED,DNAT", "-j", "ACCEPT"]]
      let entries: [Rule] = addresses.flatMap { address in
        ["-s", "-d"].map { Forwarding.chain.appending([$0, "\(address)"] + comment + ["-j", chain.name]) }
      }
      set.groups = [RuleGroup(chain: chain, rules: accepted, entries: entries)]
      set.merge(isolation)
      return set
    }
  }

  private func isolationRules() throws -> RuleSet {
    let policy = try ingressPolicy()
    guard policy != .open else { return RuleSet() }
    guard let bridge = try call.previousResult().interfaces.first(where: { $0.sandbox == nil })?.name,
      Link.isValidName(bridge)
    else { throw call.config["prevResult"]["interfaces"].invalid("a bridge, which \"ingressPolicy\" needs") }
    let leaving = Chain(.filter, "CNI-ISOLATION-STAGE-1")
    let entering = Chain(.filter, "CNI-ISOLATION-STAGE-2")
    var rules: [Rule] = [
      entering.inserting(["-o", bridge, "-j", "DROP"]),
      leaving.inserting(["-i", bridge, "!", "-o", bridge, "-j", entering.name]),
      Chain(.filter, "FORWARD").inserting(Rule.comment("CNI firewall plugin ingress policy") + ["-j", leaving.name]),
    ]
    if policy == .isolated { rules.append(leaving.inserting(["-i", bridge, "-o", bridge, "-j", "DROP"])) }
    return RuleSet(sharedChains: [leaving, entering], sharedRules: rules)
  }
}
