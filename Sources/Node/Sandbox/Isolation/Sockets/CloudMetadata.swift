internal import CSocketRights
public import Linux

/// Keeps tasks from a join token in the machine's user data. With the token a task could register a node, and get other jobs' secrets.
///
/// The metadata service gives the user data to whoever connects. Tasks also get their cloud credentials there, so it is closed only
/// on machines whose user data has a token.
public enum CloudMetadata {
  /// Where cloud-init keeps the user data: as it came, and unpacked.
  private static let userDataPaths: [String] = ["user-data.txt", "user-data.txt.i"].map {
    "/var/lib/cloud/instance/" + $0
  }

  /// Whether this machine's user data has a join token. The first use blocks.
  public static let isSecret: Bool = hasJoinToken(in: userDataPaths)
  /// The addresses that `close` refuses.
  public static let addresses: [String] = [
    "169.254.169.254", "::ffff:169.254.169.254", "fd00:ec2::254", "fd20:ce::254",
  ]

  static func hasJoinToken(in paths: [String]) -> Bool {
    // A token's fields are in base 64, and have a certificate. A file called serai1.hcl is no token.
    let shortestFields = 200
    return paths.contains { path in
      // The file is missing on a machine without cloud-init.
      let words = ((try? Files.read(path)) ?? []).split { $0 <= UInt8(ascii: " ") }
      return words.contains { $0.count > shortestFields && $0.contains(Array("serai1.".utf8)) }
    }
  }

  /// Refuses the connections of all tasks to the service, in every network, until the group goes. Blocks.
  /// - Parameter cgroup: the supervisor's group, which must exist.
  public static func close(below cgroup: String) throws(SystemError) {
    let group = try AgentPorts.openGroup(cgroup)
    let result = serai_close_metadata(group.number)
    _ = consume group
    _ = try SocketRights.check(result, "attach a BPF program")
  }
}
