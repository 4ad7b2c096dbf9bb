internal import Glibc
internal import Linux

/// The local processes that are trusted without a credential.
///
/// A user id does not suffice: a task or a container that has the host's ids shows as root too.
public enum Operators {
  /// The group of /etc/group whose members are operators.
  public static let groupName: String = "serai"

  /// Whether a process runs as an operator, outside every container and task. Reads a few files of /proc.
  ///
  /// The operators are root, our own user, the user who started us through sudo, and the members of `groupName`.
  public static func includes(_ process: LocalProcess) -> Bool {
    let hasAccount = users.contains(process.uid) || groupID.map(process.groups.contains) == true
    return hasAccount && !process.belongsToTask
  }

  private static let users: Set<UInt32> = {
    let sudoUser = getenv("SUDO_UID").flatMap { UInt32(String(cString: $0)) }
    return [0, geteuid(), sudoUser ?? 0]
  }()

  /// Read each time, so that a new group counts without a restart. Nil also on a host without that file.
  private static var groupID: UInt32? { (try? Files.readText("/etc/group")).flatMap(groupID(in:)) }

  static func groupID(in groupFile: String) -> UInt32? {
    let line = groupFile.fields(separatedBy: "\n").first { $0.hasPrefix(groupName + ":") }
    let fields = line?.split(separator: ":", omittingEmptySubsequences: false)
    return fields?.dropFirst(2).first.flatMap { UInt32($0) }
  }
}
