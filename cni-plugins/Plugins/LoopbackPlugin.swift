internal import Codec
internal import Net
internal import Netlink

/// `loopback`: brings up `lo` in the container, whatever `CNI_IFNAME` says.
struct LoopbackPlugin: Plugin {
  let call: Invocation

  init(_ call: Invocation) { self.call = call }

  func add() throws -> JSONValue {
    let socket = try call.openNamespace().routeSocket()
    try socket.setLink(RouteSocket.loopbackIndex, up: true)
    if call.config["prevResult"].isPresent { return call.unchangedResult }
    var result = CNIResult()
    result.interfaces = [CNIResult.Interface(name: "lo", mac: "00:00:00:00:00:00", sandbox: call.namespacePath)]
    for family in IPAddress.Family.allCases {
      for entry in try socket.addresses(family) where entry.link == RouteSocket.loopbackIndex {
        result.addresses.append(CNIResult.Address(address: entry.address, interface: 0))
      }
    }
    return result.json(version: call.version)
  }

  func delete() throws { try call.namespaceIfPresent()?.routeSocket().setLink(RouteSocket.loopbackIndex, up: false) }

  func check() throws {
    guard try call.openNamespace().routeSocket().link(index: RouteSocket.loopbackIndex)?.isUp == true else {
      throw CNIError(.other, "the loopback interface is down")
    }
  }

  /// It keeps nothing outside the container.
  func collectGarbage() {}

  /// It depends on nothing.
  func status() {}
}
