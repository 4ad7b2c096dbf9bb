internal import Linux
internal import Net

extension String {
  /// The name without its `@`, if this path of a Unix socket stands for a name in the abstract namespace.
  var abstractSocketName: String? { hasPrefix("@") ? String(dropFirst()) : nil }
}

extension SocketAddress {
  /// A socket file, or `@` and an abstract name.
  init(unixSocket path: String) throws(SystemError) {
    try self.init(path: path.abstractSocketName ?? path, isAbstract: path.abstractSocketName != nil)
  }
}

extension HTTPAddress {
  /// The abstract Unix socket at which an agent with this address also serves the commands of its own host.
  ///
  /// Abstract names belong to a network namespace, as TCP addresses do, and need no directory.
  public var operatorSocketName: String { "serai/api/" + base }
}
