public import Codec

/// What servers know of the `config` blocks of the `docker` and `podman` drivers: their keys, and the values that only a
/// container daemon could act on.
public enum ContainerOptions {
  /// The drivers that run container images.
  public static let drivers: [String] = ["docker", "podman"]
  /// The value of `runtime` that runs a container under gVisor.
  public static let gVisorRuntime: String = "runsc"

  /// Whether a container's `config` block asks for gVisor.
  public static func usesGVisor(_ config: JSONObject) -> Bool { config["runtime"]?.stringValue == gVisorRuntime }

  /// The node attribute that is `true` where a driver can run containers under gVisor.
  public static func gVisorAttribute(of driver: String) -> String { "driver.\(driver).runsc" }

  /// Keys that are refused whatever their value, with the advice.
  private static let refused: [String: String] = [
    "advertise_ipv6_address": "use the service's address_mode = \"alloc_ipv6\" with a group bridge",
    "cpuset_cpus": "use resources { cores }", "init_path": "init = true runs the built-in init",
    "isolation": "it applies to Windows only", "mac_address": "use a cni/ network that sets it",
    "network_aliases": "use a service to find the task", "storage_opt": "the writable layer has no size limit",
  ]
  private static let refusedInPodman: [String: String] = [
    "arch": "images are pulled for the node's platform", "os": "images are pulled for the node's platform",
    "variant": "images are pulled for the node's platform", "static_ips": "use ipv4_address and ipv6_address",
    "static_macs": "use a cni/ network that sets them", "memory_swappiness": "swappiness is the host's",
  ]

  private static let common: [String] = [
    "args", "auth", "auth_soft_fail", "cap_add", "cap_drop", "cgroupns", "command", "container_exists_attempts",
    "cpu_cfs_period", "cpu_hard_limit", "devices", "dns_options", "dns_search_domains", "dns_servers", "entrypoint",
    "extra_hosts", "force_pull", "group_add", "healthchecks", "hostname", "image", "image_pull_timeout", "init",
    "interactive", "ipc_mode", "labels", "load", "logging", "memory_hard_limit", "mount", "mounts", "network_mode",
    "oom_score_adj", "pid_mode", "pids_limit", "port_map", "ports", "privileged", "readonly_rootfs", "runtime",
    "security_opt", "shm_size", "sysctl", "tmpfs", "tty", "ulimit", "userns_mode", "uts_mode", "volume_driver",
    "volumes", "work_dir",
  ]
  private static let ofPodman: [String] = [
    "apparmor_profile", "dns", "memory_reservation", "memory_swap", "selinux_opts", "socket", "userns", "working_dir",
  ]

  /// The keys of a driver that `refusals` refuses as soon as they are set.
  public static func refusedKeys(of driver: String) -> [String] { advice(of: driver).keys.sorted() }

  /// Every key of a driver's `config` block.
  static func keys(of driver: String) -> [String] {
    common + addressKeys + (driver == "podman" ? ofPodman : []) + refusedKeys(of: driver)
  }

  private static func advice(of driver: String) -> [String: String] {
    driver == "podman" ? refused.merging(refusedInPodman) { first, _ in first } : refused
  }

  /// One sentence for each option that cannot be acted on without Docker's or Podman's daemon. Values that are still to
  /// be interpolated pass; the node checks them.
  public static func refusals(of config: JSONObject, driver: String) -> [String] {
    guard drivers.contains(driver) else { return [] }
    var found: [String] = []
    func check(_ name: String, _ value: JSONValue?, advice: String, accepts: (String) -> Bool) {
      guard let text = value?.stringValue, !text.isEmpty, !text.contains("${"), !accepts(text) else { return }
      found.append("\(name) = \"\(text)\" needs a container daemon, and there is none: \(advice)")
    }
    for (key, advice) in advice(of: driver).sorted(by: { $0.key < $1.key }) where isSet(config[key]) {
      found.append("\(key) is not supported: \(advice)")
    }
    check(
      "network_mode", config["network_mode"],
      advice: "use bridge, host, none, a CNI network's name or the group's network"
    ) {
      $0.hasPrefix("cni/") || !$0.contains(":")
    }
    found += addressRefusals(of: config, driver: driver)
    check("runtime", config["runtime"], advice: "use runsc, nvidia or the default (runc, crun)") {
      ["crun", "nvidia", "runc", gVisorRuntime].contains($0)
    }
    for key in ["ipc_mode", "pid_mode", "userns_mode", "uts_mode"] {
      check(key, config[key], advice: "a task cannot join another container's namespace") { !$0.contains(":") }
    }
    let volumeAdvice: String = "mount the storage on the node and use a host volume"
    check("volume_driver", config["volume_driver"], advice: volumeAdvice) { $0 == "local" }
    for mount in blocks(config["mount"]) + blocks(config["mounts"]) {
      for options in blocks(mount["volume_options"]).flatMap({ blocks($0["driver_config"]) }) {
        check("volume_options.driver_config.name", options["name"], advice: volumeAdvice) { $0 == "local" }
      }
    }
    for logging in blocks(config["logging"]) {
      for key in ["type", "driver"] {
        check("logging.\(key)", logging[key], advice: "ship the files in alloc/logs instead") {
          ["journald", "json-file", "k8s-file", "local", "nomad", "none"].contains($0)
        }
      }
    }
    return found
  }

  private static func isSet(_ value: JSONValue?) -> Bool {
    switch value {
    case nil, .null?, .bool(false)?, .string("")?: false
    case .array(let elements)?: elements.contains { isSet($0) }
    case .object(let object)?: !object.isEmpty
    default: true
    }
  }

  /// The objects of a block, written as one object or as lists of them.
  package static func blocks(_ value: JSONValue?) -> [JSONObject] {
    value?.objectValue.map { [$0] } ?? (value?.arrayValue ?? []).flatMap { blocks($0) }
  }
}
