internal import Netlink

extension NetworkManager {
  /// Names what `reconcile` would remove, and changes nothing. Another process may ask while the agent runs.
  public func orphans(isLive: (String) -> Bool) throws -> [String] {
    let namespaces: [String] = NetworkNamespace.names(in: settings.namespaceDirectory).filter { id in
      (try? NetworkNamespace(path: namespacePath(id)))?.label == owner.label(id) && !isLive(id)
    }
    let links: [Link] = try RouteSocket().links().filter { link in
      link.kind == "veth" && owner.id(inLabel: link.alias).map(isLive) == false
    }
    let chains: [String] = try firewall.strayChains(besides: store.all.map(\.id).filter(isLive))
    return namespaces.map { "network namespace \($0)" } + links.map { "link \($0.name)" }
      + chains.map { "iptables chain \($0)" }
  }
}
