internal import Linux
internal import Net
internal import Netlink

/// Remembers which of the host's networks were apart before this agent's bridge, or one of its plugins, turned forwarding on.
///
/// They need forwarding for their own traffic, but must not make a router of a host that was none. The record lasts as long as
/// the setting does: until the next boot.
struct NetworkSeparation: Sendable {
  let directory: String

  /// The families that the host does not route now.
  static var unroutedFamilies: [IPAddress.Family] {
    // A kernel without IPv6 lacks the setting.
    IPAddress.Family.allCases.filter { (try? NetworkSysctl.forwards($0)) == false }
  }

  /// The interfaces to keep apart; empty if the agent has not turned forwarding on in this boot.
  func interfaces(_ family: IPAddress.Family) -> [String] {
    let lines: [String] = (try? Files.readText(path(family)))?.split(separator: "\n").map(String.init) ?? []
    return !lines.isEmpty && lines.first == (try? Proc.bootID()) ? Array(lines.dropFirst()) : []
  }

  /// Records the interfaces that the host has now.
  func record(_ family: IPAddress.Family) throws {
    let host = try RouteSocket()
    let uplink: Link? = try BuiltInBridge.uplink(host)
    let linkLocal = IPNetwork("fe80::/10")
    let addressed = try host.addresses(family).filter { linkLocal?.contains($0.address.address) != true }.map(\.link)

    let names: [String] = try host.links().filter { link in
      guard link.index != RouteSocket.loopbackIndex, addressed.contains(link.index) else { return false }
      let leadsToContainers: Bool = link.kind == "bridge" || link.name.hasPrefix("veth")
      return link.index == uplink?.index || !leadsToContainers
    }.map(\.name)

    let lines: [String] = [try Proc.bootID()] + (names.count > 1 ? names : [])
    try Files.makeDirectories(directory, permissions: 0o700)
    try Files.replace(path(family), with: Array(lines.joined(separator: "\n").utf8))
  }

  private func path(_ family: IPAddress.Family) -> String { "\(directory)/separated-\(family == .ipv4 ? 4 : 6)" }
}
