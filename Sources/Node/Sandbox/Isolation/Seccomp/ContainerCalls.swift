/// What the container filter allows beyond the standard one.
struct ContainerCalls {
  /// Calls that the standard filter refuses.
  private(set) var names: Set<String> = []
  /// Whether namespaces may be created and entered.
  private(set) var allowsNamespaces: Bool = false
  /// The socket domains that are left to the kernel's own checks. `su` and `useradd` give up when they cannot open the audit
  /// socket.
  private(set) var domains: [UInt64] = [1, 2, 10]
  /// Whether a terminal may get a line discipline, as PPP and CAN over a serial line need.
  private(set) var allowsLineDisciplines: Bool = false
  /// How netlink sockets other than those for routes are refused, where `domains` lacks netlink.
  private(set) var netlinkErrno: UInt32 = 1  // EPERM

  /// Nothing: the standard filter.
  static let none: ContainerCalls = ContainerCalls()

  /// For a strict namespace: the standard filter, with an answer to netlink sockets that `su` and `useradd` take for a kernel
  /// without auditing.
  static let strict: ContainerCalls = {
    var calls: ContainerCalls = .init()
    calls.netlinkErrno = 93  // EPROTONOSUPPORT
    return calls
  }()

  /// The calls that a capability would be useless without.
  private static let byCapability: [String: [String]] = [
    "sys_admin": [
      "bpf", "fanotify_init", "fsconfig", "fsmount", "fsopen", "fspick", "mount", "mount_setattr",
      "move_mount", "open_tree", "perf_event_open", "pivot_root", "quotactl", "quotactl_fd", "setdomainname",
      "sethostname", "syslog", "umount", "umount2", "unshare",
    ],
    "bpf": ["bpf"], "dac_read_search": ["open_by_handle_at"], "perfmon": ["perf_event_open"], "sys_boot": ["reboot"],
    "sys_module": ["delete_module", "finit_module", "init_module"],
    "sys_nice": ["mbind", "migrate_pages", "move_pages"], "sys_pacct": ["acct"],
    "sys_ptrace": ["pidfd_getfd", "process_madvise"], "sys_rawio": ["ioperm", "iopl"],
    "sys_time": ["clock_settime", "settimeofday", "stime"], "sys_tty_config": ["vhangup"], "syslog": ["syslog"],
  ]

  private init() {}

  /// - Parameter capabilities: the task's bounding set.
  init(capabilities: UInt64) {
    func has(_ name: String) -> Bool {
      Capability.number(of: name).map { capabilities >> UInt64($0) & 1 == 1 } ?? false
    }
    names = Set(
      ["fanotify_mark", "memfd_secret", "modify_ldt", "name_to_handle_at", "vmsplice"]
        + Self.byCapability.filter { has($0.key) }.values.joined())
    allowsNamespaces = has("sys_admin")
    // AF_KEY, AF_NETLINK, AF_PACKET, AF_CAN, AF_BLUETOOTH and AF_XDP.
    domains += [15, 16, 17, 29, 31, 44]
    allowsLineDisciplines = has("net_admin")
  }
}

extension SeccompPolicy {
  /// Whether it is a filter for containers. These are installed before the task's identity, so they need no `no_new_privs`.
  var isForContainers: Bool { self == .container || self == .strictContainer }
}
