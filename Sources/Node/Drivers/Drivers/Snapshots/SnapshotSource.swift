internal import Isolation
internal import Linux

/// A directory of the host, as far as it is on one mount, and what its snapshots leave out.
struct SnapshotSource {
  /// The raw value begins the names of its snapshots.
  enum Kind: String, CaseIterable {
    /// /etc and the like. Its snapshot goes soon after the last task that has it.
    case configuration
    /// A Java runtime.
    case runtime
    /// Any other directory.
    case directory
  }

  /// Without symbolic links.
  let path: String
  let kind: Kind
  /// Equal for snapshots that differ only in their time.
  let key: String
  private(set) var rules: SnapshotBuilder.Rules = .init()

  /// - Parameter reader: only what this user can read is copied; nil for everything.
  init(_ path: String, _ kind: Kind, reader: Account? = nil, on host: HostView) {
    self.path = path
    self.kind = kind

    let omitted = host.hiddenPaths(below: path)
    let ids = reader.map { [$0.uid, $0.gid] + $0.groups } ?? []
    let identity = [path] + omitted + host.mountPoints(below: path) + ids.map { String($0) }
    key = kind.rawValue + "." + String(AttemptID.fnv1a(identity.joined(separator: "\0").utf8), radix: 16)

    rules.reader = reader
    rules.omitted = omitted.compactMap { $0.path(below: path) }.map { "./" + $0 }
  }
}
