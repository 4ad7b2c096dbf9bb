internal import Linux

/// An unprivileged system container (LXC, Proxmox, Incus) as the host.
///
/// Its root is only the root of a user namespace. It can bind device nodes but not create them, and can set neither device rules
/// nor `trusted.` attributes.
public enum SystemContainer {
  /// Whether this process runs in one. The supervisor asks at its start, so its children inherit the answer.
  public static let isHost: Bool = {
    // A kernel without user namespaces has no such file.
    guard let text = try? Files.readText("/proc/self/uid_map") else { return false }
    return ![UserNamespace.Extent](map: text).contains { $0.count == .max }
  }()

  /// Flags for overlays that record deleted directories, which they otherwise do in `trusted.` attributes.
  static var overlayFlags: [String] { isHost ? ["userxattr"] : [] }

  /// Why the container cannot give a task a root of its own; nil if it can, or if the host is no container. Blocks.
  public static func sandboxProblem() -> String? {
    guard isHost else { return nil }

    do throws(SystemError) {
      try ScratchMounts.run { () throws(SystemError) in
        _ = try DetachedMount.create(type: "proc", attributes: [.noSetuid, .noDevices, .noExecute])
        _ = try DetachedMount.create(type: "sysfs", attributes: [.readOnly, .noSetuid, .noDevices, .noExecute])
        try OverlaySupport.tryOverlay(of: try DetachedMount.create(type: "tmpfs", attributes: []))
      }
      return nil
    } catch {
      return
        "this node is an unprivileged container that cannot mount a task's root (\(error)): it needs Linux 5.11 and "
        + "nesting (Proxmox: features nesting=1; Incus: security.nesting=true)"
    }
  }
}

extension CgroupLimits {
  /// The device rules that are written to the cgroup. A system container cannot write any. Its tasks cannot create nodes
  /// either, so they reach only the devices that are mounted for them.
  var enforcedDevices: [DeviceRule]? { SystemContainer.isHost ? nil : devices }
}
