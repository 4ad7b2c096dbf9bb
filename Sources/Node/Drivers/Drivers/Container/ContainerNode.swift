internal import Glibc
internal import Linux

/// What the meaning of a container's options depends on in the host's kernel.
public struct ContainerNode: Equatable, Sendable {
  var hasAppArmor: Bool = false
  var hasSELinux: Bool = false
  var memoryBytes: UInt64 = 0

  /// Looks at this host. Blocks.
  public static func ofThisHost() -> ContainerNode {
    ContainerNode(
      hasAppArmor: (try? Files.readText("/sys/module/apparmor/parameters/enabled"))?.hasPrefix("Y") == true,
      hasSELinux: Files.exists("/sys/fs/selinux/enforce"),
      memoryBytes: UInt64(clamping: sysconf(Int32(_SC_PHYS_PAGES))) * UInt64(getpagesize()))
  }
}
