internal import Linux

/// SELinux and AppArmor. No wall of a task depends on them, but their rules for the host can reach the agent and its tasks.
enum SecurityModuleChecks {
  static func all() -> [Finding] {
    [
      seLinux(enforce: hostText("/sys/fs/selinux/enforce"), programLabel: label(of: "/proc/self/exe")),
      appArmor(
        isEnabled: hostText("/sys/module/apparmor/parameters/enabled") == "Y",
        ownProfile: hostText("/proc/self/attr/apparmor/current"),
        profiles: hostText("/sys/kernel/security/apparmor/profiles")),
    ]
  }

  private static func label(of path: String) -> String {
    let bytes: [UInt8]? = try? FileDescriptor.open(path).extendedAttribute("security.selinux")
    return String(decoding: (bytes ?? []).prefix { $0 != 0 }, as: UTF8.self)
  }

  /// In the targeted policy systemd gives a service the domain unconfined_service_t, which may mount, load BPF programs and change
  /// namespaces, only if its program has the type bin_t or usr_t.
  ///
  /// - Parameter enforce: the content of selinuxfs' file of that name; empty without SELinux.
  static func seLinux(enforce: String, programLabel: String) -> Finding {
    if enforce.isEmpty { return .ok("selinux", "SELinux is off") }
    if enforce != "1" { return .ok("selinux", "SELinux is permissive: it only logs") }
    let type: Substring = programLabel.split(separator: ":").dropFirst(2).first ?? "unlabeled_t"
    guard type == "bin_t" || type == "usr_t" else {
      return Finding(
        .warning, "selinux",
        "SELinux is enforcing, and serai has the type \(type): systemd will not start it unconfined",
        fix:
          "install it from a package or with install.sh, or put the programs in /usr/local/bin and run `restorecon` on them"
      )
    }
    return Finding(
      .note, "selinux",
      "SELinux is enforcing. The agent and its tasks run unconfined: SELinux does not "
        + "separate containers, as it does under Podman",
      fix: "if a task fails with EACCES, look for the denial with `ausearch -m avc -ts recent`")
  }

  /// - Parameter profiles: the kernel's list, a line `name (mode)` for each.
  static func appArmor(isEnabled: Bool, ownProfile: String, profiles: String) -> Finding {
    guard isEnabled else { return .ok("apparmor", "AppArmor is off") }
    if ownProfile.hasSuffix("(enforce)") {
      return Finding(
        .warning, "apparmor", "serai runs under the profile \(ownProfile), which its tasks inherit",
        fix: "a client must mount and create namespaces: run it unconfined")
    }
    let count: Int = profiles.split(separator: "\n").count { $0.hasSuffix("(enforce)") }
    if count == 0 { return .ok("apparmor", "AppArmor is on; tasks get no profile of their own") }
    return Finding(
      .note, "apparmor",
      "AppArmor enforces \(count) profiles. Outside containers, a task's program gets the host's profile for its path",
      fix:
        "if one fails with EACCES, look for apparmor=\"DENIED\" in `journalctl -k` and run `aa-disable` on that profile"
    )
  }
}
