import Linux

// AppArmor attaches a profile to a program by its path, whichever root the path is in. An image's /usr/sbin/mosquitto would get
// the rules for the host's, and could not read its own files. Profiles attach only within their policy namespace, so containers
// run in one that has none. Unlike a profile that allows everything, that needs no parser and no rules for each new kernel.
extension Child {
  private static let policyNamespace: String = "serai"
  private static let ownLabel: String = "/proc/thread-self/attr/apparmor/current"

  /// Needs the host's /proc, /sys and privileges.
  func leaveHostProfiles() {
    // Without AppArmor there is no label. A profile that the operator has given to the agent stays, and is inherited.
    guard (try? Files.readText(Self.ownLabel)) == "unconfined\n" else { return }

    // If this fails and the namespace is missing, the change fails too.
    try? Files.makeDirectories("/sys/kernel/security/apparmor/policy/namespaces/" + Self.policyNamespace)
    do {
      try Files.writeControl(Self.ownLabel, "changeprofile :\(Self.policyNamespace):unconfined")
    } catch {
      let what: String =
        "the host's profiles may confine the image's programs: the agent needs a writable /sys/kernel/security"
      send(Report(isFailure: false, step: .appArmor, errno: error.errno, object: what))
    }
  }
}
