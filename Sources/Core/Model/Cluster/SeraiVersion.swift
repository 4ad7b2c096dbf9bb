/// The version of this program, and the oldest one that it works with.
public enum SeraiVersion {
  /// Semantic version, as `serai version` and the API show it.
  public static let text = "0.6.0"

  /// The oldest release that an agent accepts as a peer, and the newest log format that its servers read. It is the release before
  /// this one, so that a cluster can be upgraded while it runs.
  public static let oldestPeer: (major: Int, minor: Int, logFormat: UInt8) = (major: 0, minor: 5, logFormat: 6)

  /// Returns why a peer is refused and how to upgrade it; nil if its version is supported.
  ///
  /// Every release tells its version, so text that is no version does not count as an old one.
  /// - Parameter peer: names it, as in `server "a"`.
  public static func refusal(of peer: String, running version: String) -> String? {
    let numbers = version.split(separator: ".").prefix(2).compactMap { Int($0) }
    guard numbers.count == 2, (numbers[0], numbers[1]) < (oldestPeer.major, oldestPeer.minor) else { return nil }

    return
      "\(peer) runs Serai \(version), but \(text) works only with \(oldestPeer.major).\(oldestPeer.minor) or later: "
      + "stop the agents that are too old, install \(text) on their machines, and start them again. Their tasks keep running"
  }
}
