public import Codec
public import Isolation
internal import Linux

/// What the node's configuration says about tasks with a root of their own (`exec`, `java`, `qemu`): defaults, and what a job may
/// ask for.
public struct IsolationSettings: Sendable {
  /// What of the host is laid into a task's root (`chroot_env`).
  public var chroot = ChrootEntry.defaults
  /// Capabilities that a job may add (`allow_caps`).
  public var allowedCapabilities = Capability.defaultNames
  /// Whether tasks have an IPC namespace of their own unless they say otherwise (`default_ipc_mode`).
  public var privateIPC = true
  /// Whether tasks have a pid namespace of their own unless they say otherwise (`default_pid_mode`).
  public var privatePIDs = true
  /// Which of the host's namespaces jobs may ask for, also with the host's ids (`allowed_modes`).
  var allowedModes: AllowedModes = AllowedModes()
  /// The version of this host's Landlock; nil without one.
  var landlockVersion: Int32? = Landlock.version
  /// Host directories below which a job may bind (`allow_host_paths`); none unless the node says so.
  public var allowedHostPaths: [String] = []
  /// Whether a job may switch off the system call filter (`allow_unconfined_seccomp`).
  public var allowsUnconfinedSeccomp = false
  /// Whether a job may have the calls that its tasks are refused in the host's audit log (`allow_seccomp_log`): a task can
  /// write there as much as it likes.
  public var allowsSeccompLog = false
  /// Whether a job may let setuid files give privileges (`allow_new_privileges`).
  public var allowsNewPrivileges = false
  /// Whether a job may let its tasks have host ids (`allow_host_userns`).
  public var allowsHostIDs = true
  /// Whether 32-bit programs may run (`allow_32bit_programs`); else their first system call kills them. nil: they may,
  /// but not under a profile, whose rules may not name their calls.
  public var allows32BitPrograms: Bool?
  /// The most processes and threads of one task (`pids_limit`); nil for no limit of its own.
  public var pidsLimit: UInt64?
  /// Why this host cannot give tasks ids of their own; nil when it can.
  public var userNamespaceProblem: String?
  /// Why the overlays of `chroot` cannot show owners to a task with ids of its own; nil when they can.
  public var layerProblem: String?
  /// Seccomp profiles that a job may name, their JSON by file name (`seccomp_profile_dir`).
  public var seccompProfiles: [String: String] = [:]
  /// Users as whom no task may run (`user.denylist`).
  public var deniedUsers: [String] = defaultDeniedUsers
  static let defaultDeniedUsers: [String] = ["root", "Administrator"]
  /// Host user ids that no task may have (`denied_host_uids`).
  public var deniedUserIDs: [ClosedRange<UInt32>] = []
  /// Host group ids that no task may have (`denied_host_gids`).
  public var deniedGroupIDs: [ClosedRange<UInt32>] = []
  /// Java runtimes besides those that are found (`java_homes`).
  public var javaHomes: [String] = []
  /// The options of `qemu` alone.
  var qemu: QemuSettings = QemuSettings()
  /// Why the driver cannot run tasks here; nil when it can.
  public var problem: String?

  /// The documented defaults.
  public init() {}

  /// Reads the `config` of a driver's `plugin` block. Mistakes end up in `problem`.
  /// - Parameter profiles: the files of each directory that may be `seccomp_profile_dir`, by name.
  public init(driver: String, plugin: JSONObject, profiles: [String: [String: String]]) {
    var decoder = ConfigDecoder(driver: driver, config: plugin)
    if driver == "java" { javaHomes = JavaDriver.homes(&decoder) }
    if driver == "qemu" { qemu = QemuSettings(&decoder) }
    allowedCapabilities = decoder.capabilities("allow_caps") ?? allowedCapabilities
    switch decoder.string("default_ipc_mode") ?? "private" {
    case "private": break
    case "host": privateIPC = false
    case let mode: decoder.refuse("default_ipc_mode must be \"private\" or \"host\", not \"\(mode)\"")
    }
    switch decoder.string("default_pid_mode") ?? "private" {
    case "private": break
    case "host": privatePIDs = false
    case let mode: decoder.refuse("default_pid_mode must be \"private\" or \"host\", not \"\(mode)\"")
    }
    allowedModes = AllowedModes(&decoder, of: [.pid, .ipc])
    let shared: Namespaces = [privatePIDs ? [] : .pid, privateIPC ? [] : .ipc]
    for key in AllowedModes.keys(of: shared.intersection(allowedModes.refused)) {
      decoder.refuse("default_\(key)_mode is \"host\", which allowed_modes does not have")
    }
    if decoder.bool("no_pivot_root") == true { decoder.refuse("no_pivot_root is not run by this version") }
    allowedHostPaths = decoder.strings("allow_host_paths") ?? []
    for path in allowedHostPaths where !path.hasPrefix("/") {
      decoder.refuse("allow_host_paths: \"\(path)\" is no absolute path")
    }
    allowsUnconfinedSeccomp = decoder.bool("allow_unconfined_seccomp") ?? false
    allowsSeccompLog = decoder.bool("allow_seccomp_log") ?? false
    allowsNewPrivileges = decoder.bool("allow_new_privileges") ?? false
    allowsHostIDs = decoder.bool("allow_host_userns") ?? true
    allows32BitPrograms = decoder.bool("allow_32bit_programs")
    if let limit = decoder.int("pids_limit") {
      pidsLimit = UInt64(clamping: limit)
      if !(1...1 << 22).contains(limit) { decoder.refuse("pids_limit must be between 1 and 4194304") }
    }
    if let directory = decoder.string("seccomp_profile_dir") {
      if let found = profiles[directory] {
        seccompProfiles = found
      } else {
        decoder.refuse("seccomp_profile_dir: \"\(directory)\" is no directory that can be read")
      }
    }
    deniedUserIDs = decoder.idRanges("denied_host_uids")
    deniedGroupIDs = decoder.idRanges("denied_host_gids")
    if decoder.bool("enabled") == false { decoder.refuse("disabled in the agent's plugin block") }
    problem = decoder.problem()
  }
}
