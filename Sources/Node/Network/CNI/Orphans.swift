internal import Netlink

extension NetworkManager {
  /// Names what `reconcile` would remove, and changes nothing. Another process may ask while the agent runs.
  public func orphans(isLive: (String) -> Bool) throws -> [String] {
    let namespaces: [String] = NetworkNamespace.names(in: settings.namespaceDirectory).filter { id in
      owner.marks((try? NetworkNamespace(path: namespacePath(id)))?.label, as: id) && !isLive(id)
    }
    let ids: [String: String] = owner.index(
      try store.all.map(\.id) + NetworkNamespace.names(in: settings.namespaceDirectory))
    let links: [Link] = try RouteSocket().links().filter { link in
      link.kind == "veth" && owner.owns(link.alias) && ids[link.alias].map(isLive) != true
    }
    let chains: [String] = try firewall.strayChains(besides: store.all.map(\.id).filter(isLive))
    return namespaces.map { "network namespace \($0)" } + links.map { "link \($0.name)" }
      + chains.map { "iptables chain \($0)" }
  }
}
