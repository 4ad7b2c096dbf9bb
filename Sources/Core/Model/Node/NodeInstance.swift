extension Node {
  /// The attribute that names the data directory on this boot of this host. An agent's restart keeps it, and a copy has another.
  public static let instanceAttribute: String = "unique.serai.instance"

  /// Whether this registration comes from another machine than `registered`, which has the same id.
  ///
  /// A restart of the agent keeps the instance, and a reboot keeps the addresses. Only a copy changes both, or a machine that has
  /// come back from a reboot at a new address.
  public func isOnAnotherMachine(than registered: Node) -> Bool {
    guard let own = self.attributes[Self.instanceAttribute], let other = registered.attributes[Self.instanceAttribute]
    else {
      return false
    }

    // Where the API listens on loopback, its address is the same on all machines.
    let address = "unique.network.ip-address"
    let hasMoved = self.httpAddr != registered.httpAddr || self.attributes[address] != registered.attributes[address]
    return own != other && hasMoved
  }
}
