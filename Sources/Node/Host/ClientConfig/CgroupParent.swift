internal import Isolation
package import Linux
internal import Supervisor

/// What `cgroup_parent` says: where the control groups of the supervisor and its tasks are.
public struct CgroupParent: Sendable {
  private let text: String
  private var path: String { text.pathSegments.joined(separator: "/") }
  private var isSlice: Bool { text.hasSuffix(".slice") && !text.contains("/") }

  /// The option's value: empty, a systemd slice, or a path below the hierarchies' mount points.
  public init(_ text: String) { self.text = text }

  /// Why the value cannot be used; nil when it can.
  public var problem: String? {
    if text.isEmpty { return nil }
    if !CgroupPath.isValid(path) {
      return "\"\(text)\" is neither a slice such as \"serai.slice\" nor a path such as \"/serai\": "
        + "names have letters, digits and -_.@: and do not start with a dot"
    }
    if isSlice, text.dropLast(".slice".count).split(separator: "-", omittingEmptySubsequences: false).contains("") {
      return "\"\(text)\" is not a valid slice name: each dash must stand between two words"
    }
    if path.hasPrefix("sys/fs/cgroup") {
      return "\"\(text)\": the path starts at the cgroup mount point, so leave out /sys/fs/cgroup"
    }
    if CgroupPath.isScope(path) || path.hasSuffix(".service") {
      return "\"\(text)\" is a systemd unit's own group: name a slice, in which Serai starts a scope"
    }
    return nil
  }

  /// The supervisor's group on this host. Processes cannot change groups with their limits, so while an earlier supervisor
  /// or its tasks run, theirs stays in use. Blocks.
  /// - Parameters:
  ///   - name: distinguishes this agent from the others of the host.
  ///   - stateDirectory: the client's, where `remember` has noted the earlier group.
  public func resolve(name: String, stateDirectory: String) -> (group: String, wanted: String) {
    let plain: String = text.isEmpty ? name : path
    let slice: String? = text.isEmpty ? "serai.slice" : isSlice ? text : nil
    let wanted: String = slice.flatMap { SystemdScope.cgroupOnThisHost(name: name, slice: $0) } ?? plain
    guard Files.exists(stateDirectory + "/supervisor"), let cgroups = try? CgroupLayout.ofThisHost().driver else {
      return (wanted, wanted)
    }
    // Without a note, running tasks can only be at the plain path.
    let earlier: String = (try? Files.readText(Self.notePath(stateDirectory), limit: 4096)) ?? plain
    let isInUse: Bool =
      CgroupPath.isValid(earlier)
      && ["supervisor", "task"].contains { (try? cgroups.processes("\(earlier)/\($0)"))?.isEmpty == false }
    return (isInUse ? earlier : wanted, wanted)
  }

  /// Notes the group in use for the next agent.
  package static func remember(_ group: String, in stateDirectory: String) throws(SystemError) {
    let path: String = notePath(stateDirectory)
    // Written only when it changes, so that an agent can restart on a full disk.
    if (try? Files.readText(path, limit: 4096)) != group { try Files.replace(path, with: Array(group.utf8)) }
  }

  private static func notePath(_ stateDirectory: String) -> String { stateDirectory + "/cgroup" }
}
