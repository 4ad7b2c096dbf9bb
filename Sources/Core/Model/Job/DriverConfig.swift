public import Codec

/// What may stand in a task's `config` block, for the drivers of this project: what lets a jobspec's mistakes be shown at
/// their line before a node has seen them. The drivers read the values; a test holds the two together.
public enum DriverConfig {
  private static let isolation = [
    "cap_add", "cap_drop", "chroot_env", "cpu_hard_limit", "hugepages", "init", "io_weight", "ipc_mode", "mount",
    "no_new_privileges",
    "oom_score_adj", "pid_mode", "readonly_root", "seccomp", "seccomp_log", "shm_size", "sysctl", "ulimit", "userns",
    "work_dir", "writable_dirs",
  ]

  /// The node attribute that is "true" where an option of the isolated drivers can be enforced, and else says why not.
  public static func attribute(of option: String) -> String { "os.cgroups.limit.\(option)" }

  /// The attributes that must be "true" on the node of a task with this `config` block.
  public static func attributes(neededBy config: JSONObject, driver: String) -> [String] {
    guard ["exec", "java", "qemu"].contains(driver) || ContainerOptions.drivers.contains(driver) else { return [] }
    let needsKVM: Bool = driver == "qemu" && QemuOptions.kvmUse(of: config) == .required
    let runtime: [String] = ContainerOptions.usesGVisor(config) ? [ContainerOptions.gVisorAttribute(of: driver)] : []
    let shapesRoot: Bool = ["chroot_env", "writable_dirs"].contains { config[$0]?.arrayValue != nil }
    let features: [String] = runtime + (shapesRoot ? ["serai.root_options"] : [])
    return ["cpu_hard_limit", "hugepages", "io_weight"].filter { option in
      switch config[option] {
      case nil, .null?, .bool(false)?, .string("false")?, .string("0")?: false
      default: true
      }
    }.map(attribute(of:)) + (needsKVM ? [QemuOptions.kvmAttribute] : []) + features
  }

  /// The keys of a driver's `config` block; nil for a driver that is not known here.
  public static func keys(of driver: String) -> [String]? {
    switch driver {
    case "exec": ["args", "command"] + isolation
    case "java": ["args", "class", "class_path", "jar_path", "java_version", "jvm_options"] + isolation
    case "qemu": QemuOptions.keys + isolation
    case "raw_exec":
      ["args", "cgroup_v1_override", "cgroup_v2_override", "command", "denied_envvars", "oom_score_adj", "work_dir"]
    case "docker", "podman": ContainerOptions.keys(of: driver)
    default: nil
    }
  }

  /// The keys whose values are lists of strings.
  public static let lists: Set<String> = ["args", "cap_add", "cap_drop", "chroot_env", "jvm_options", "writable_dirs"]

  /// Keys of which a `config` block must have one.
  public static func required(by driver: String) -> [String] {
    switch driver {
    case "exec", "raw_exec": ["command"]
    case "java": ["class", "jar_path"]
    case "qemu": ["image_path"]
    case "docker", "podman": ["image"]
    default: []
    }
  }
}
