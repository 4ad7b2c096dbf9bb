import Codec
import Isolation
import Model
import Supervisor
import Testing

@testable import Drivers

/// What is refused of the built-in drivers' tasks when their job is registered.
@Suite struct DriverAdmissionTests {
  private static let least: [String: JSONObject] = [
    "exec": ["command": "x"], "raw_exec": ["command": "x"], "java": ["class": "Main"], "qemu": ["image_path": "i"],
    "docker": ["image": "app"], "podman": ["image": "app"],
  ]
  private static let isolated: [String] = ["exec", "java", "qemu"]

  private func config(_ driver: String, _ options: JSONObject) -> JSONObject {
    var config: JSONObject = Self.least[driver] ?? [:]
    for (key, value) in options.members { config[key] = value }
    return config
  }

  private func problems(
    _ driver: String, _ options: JSONObject = [:], mode: String = "", change: (inout JobTask) -> Void = { _ in }
  ) -> String {
    var (task, port, network, group, job) = (JobTask(), Port(), NetworkResource(), TaskGroup(), Job())
    (task.name, task.driver, task.config) = ("t", driver, config(driver, options))
    change(&task)
    (port.label, network.mode) = ("http", mode)
    network.dynamicPorts = [port]
    (group.networks, group.tasks) = ([network], [task])
    job.taskGroups = [group]
    return DriverAdmission.findings(in: job).problems.joined(separator: "\n")
  }

  private func mounting(_ destination: String, _ propagation: String? = nil) -> (inout JobTask) -> Void {
    var mount = VolumeMount()
    (mount.destination, mount.propagationMode) = (destination, propagation)
    return { $0.volumeMounts = [mount] }
  }

  /// Every key gets values of every kind. Registration refuses all that the most permissive node does when it reads the block,
  /// and nothing that it reads.
  @Test(arguments: [("rdma", true), ("linux/rdma/verbs", true), ("nvidia/gpu", false)])
  func aConfinedNamespaceRefusesRDMA(_ name: String, _ isRefused: Bool) {
    var device = RequestedDevice()
    device.name = name
    var task = JobTask()
    task.driver = "exec"
    task.resources = Resources()
    task.resources?.devices = [device]
    var group = TaskGroup()
    group.networks = [NetworkResource()]
    group.networks[0].mode = "bridge"

    var namespace = Namespace()
    #expect(NamespaceAdmission.problem(of: task, in: group, namespace) == nil)
    namespace.isolation = "strict"
    #expect((NamespaceAdmission.problem(of: task, in: group, namespace) != nil) == isRefused)
  }

  @Test(arguments: ["", "strict"], [false, true])
  func aStrictNamespaceSharesNoPort(_ isolation: String, _ ignoresCollision: Bool) throws {
    let network = #"{"Mode": "bridge", "ReservedPorts": [{"Value": 80, "IgnoreCollision": \#(ignoresCollision)}]}"#
    let group = try JSON.decode(TaskGroup.self, from: #"{"Networks": [\#(network)], "Tasks": [{"Driver": "exec"}]}"#)
    var namespace = Namespace()
    namespace.isolation = isolation

    let problem = NamespaceAdmission.problem(of: group.tasks[0], in: group, namespace)
    #expect(problem?.contains("ignore_collision") == (namespace.isStrict && ignoresCollision ? true : nil))
  }

  @Test(arguments: ["exec", "docker"], ["rtprio", "nofile"])
  func aStrictNamespaceHasNoRealTimePriority(_ driver: String, _ limit: String) throws {
    var group = try JSON.decode(TaskGroup.self, from: #"{"Networks": [{"Mode": "bridge"}], "Tasks": [{}]}"#)
    group.tasks[0].driver = driver
    group.tasks[0].config = config(driver, try JSON.decode(JSONObject.self, from: #"{"ulimit": {"\#(limit)": "50"}}"#))
    var namespace = Namespace()
    namespace.isolation = "strict"

    let problem = NamespaceAdmission.problem(of: group.tasks[0], in: group, namespace)
    #expect(problem?.contains("ulimit.rtprio") == (limit == "rtprio" ? true : nil))
  }

  @Test(arguments: ["exec", "java", "qemu", "raw_exec", "docker", "podman"])
  func whatANodeCannotReadIsNotRegistered(_ driver: String) throws {
    let values: [JSONValue] = [
      .null, true, 0, -1, 7, .int(.max), 1.5, "", "odd", "/a", "host", "unconfined", [], ["odd"], ["chown"], [1, []],
      ["odd": "1"], ["2MB": -1], ["nofile": "1"], [["target": "/a", "source": "/b"]],
    ]
    let plugin: JSONObject = [
      "allow_caps": ["all"], "allow_host_paths": ["/"], "allow_unconfined_seccomp": true, "allow_seccomp_log": true,
      "allow_new_privileges": true,
    ]
    var settings = IsolationSettings(driver: driver, plugin: plugin, profiles: [:])
    try #require(settings.problem == nil)
    let link = SupervisorLink(launcher: SupervisorLauncher(executable: "/nowhere", runtimeDirectory: "/nowhere"))
    for key in try #require(DriverConfig.keys(of: driver)) {
      for value in values {
        let block: JSONObject = config(driver, [key: value])
        // Servers refuse these before they ask the drivers.
        guard ContainerOptions.refusals(of: block, driver: driver).isEmpty else { continue }
        let name: String = value.stringValue ?? JSON.text(value)
        settings.seccompProfiles =
          name.isEmpty || name.contains("/") ? [:] : [name: #"{"defaultAction": "SCMP_ACT_LOG"}"#]
        let onNode: Result<Void, any Error> = Result {
          switch driver {
          case "exec": try ExecDriver(link: link, settings: settings).validate(block)
          case "java": try JavaDriver(link: link, settings: settings).validate(block)
          case "qemu": try QemuDriver(link: link, settings: settings, allocationDirectory: "/").validate(block)
          case "raw_exec": try RawExecDriver(link: link, settings: .init()).validate(block)
          default: _ = try ContainerConfig(block, .allowingEverything(driver: driver))
          }
        }
        let found: String = problems(driver, [key: value])
        if case .failure(let error) = onNode {
          #expect(!found.isEmpty, "\(block): \(error)")
        } else {
          #expect(!found.contains("config of driver"), "\(block): \(found)")
        }
      }
    }
  }

  @Test func whatNoNodeCouldRunIsRefused() {
    func tmpfs(_ options: JSONValue, at target: JSONValue = "/t") -> JSONObject {
      ["mount": ["type": "tmpfs", "target": target, "tmpfs_options": options]]
    }
    let sandbox: [(JSONObject, String)] = [
      (["pids_limit": 9], "unknown key \"pids_limit\""), (tmpfs(["size": -1]), "size must be"),
      (tmpfs(["mode": "9"]), "mode must be"), (tmpfs([:], at: "/proc/x"), "the runtime's"),
      (tmpfs([:], at: "/a/../b"), ".."),
      (["hugepages": ["2MB": -1]], "hugepages.2MB"), (["hugepages": ["2M": 1]], "e.g. 2MB"),
      (["hugepages": ["3MB": 1]], "e.g. 2MB"), (["hugepages": ["2mb": 1]], "e.g. 2MB"), (["io_weight": 0], "io_weight"),
      (["sysctl": ["vm.swappiness": 1]], "whole host's"), (["sysctl": ["net.core.somaxconn": 9]], "host's network"),
      (["sysctl": ["kernel.msgmax": 9], "ipc_mode": "host"], "IPC namespace"), (["work_dir": "/a/.."], ".."),
      (["init": true, "pid_mode": "host"], "init = true"), (["no_new_privileges": false], "needs seccomp"),
      (["seccomp": "/etc/profile.json"], "no profile"), (["mount": ["source": "a", "target": "/a"]], "absolute"),
      (["args": ["a\0b"]], "NUL"),
    ]
    let others: [([String], JSONObject, String)] = [
      (["exec", "raw_exec"], ["command": ""], "must not be empty"), (["raw_exec"], ["args": "a"], "list of strings"),
      (["raw_exec"], ["cgroup_v2_override": "../a"], "path of a group"),
      (["raw_exec"], ["cgroup_v1_override": ["pids": "/"]], "path of a group"),
      (["java"], ["jar_path": "a.jar"], "either class or jar_path"), (["qemu"], ["port_map": ["ssh": 22]], "\"ssh\""),
      (["qemu"], ["args": ["-daemonize"]], "-daemonize"),
      (["docker", "podman"], ["pids_limit": 4_194_305], "4194304"),
      (["docker", "podman"], ["group_add": ["4294967295"]], "4294967294"),
    ]
    for (drivers, options, advice) in others + sandbox.map({ (Self.isolated, $0, $1) }) {
      for driver in drivers {
        let found: String = problems(driver, options)
        #expect(found.contains(advice) && found.contains("task \"t\""), "\(driver) \(options): \(found)")
      }
    }
    for driver in Self.least.keys {
      for user in ["-1", "4294967295", "1:99999999999999999999"] { #expect(problems(driver) { $0.user = user } != "") }
      for place in ["/proc/x", "a/../b", "."] { #expect(problems(driver, change: mounting(place)) != "", "\(driver)") }
    }
    #expect(problems("exec") { $0.user = "app:app" }.contains("only containers"))
    #expect(
      problems("exec", ["userns": "require"], change: mounting("/v", "host-to-task")).contains("shares its mounts"))
    var small = Resources()
    small.memoryMB = 64
    #expect(problems("qemu") { $0.resources = small }.contains("128 or more"))
  }

  @Test func whatSomeNodeCanRunIsAccepted() {
    let sandbox: [JSONObject] = [
      [:], ["cap_add": ["all"], "pid_mode": "host", "ipc_mode": "host", "userns": "host", "ulimit": ["rtprio": 9]],
      ["seccomp": "unconfined", "no_new_privileges": false], ["seccomp": "mine.json", "seccomp_log": true],
      ["hugepages": ["2MB": 4, "1GB": 0, "64KB": 1], "io_weight": 10, "cpu_hard_limit": true, "userns": "require"],
      ["mount": [["source": "/srv", "target": "srv"], ["type": "tmpfs", "target": "/t"]], "work_dir": "/t"],
      ["mount": [["source": "${x}", "target": "${y}"], ["type": "${x}", "target": "/a"]], "work_dir": "${x}"],
      ["seccomp": "${x}", "no_new_privileges": false, "pid_mode": "${x}", "init": true, "cap_add": ["${x}"]],
      ["hugepages": ["${x}": 1, "2MB": "${x}"], "ulimit": ["nofile": "${x}"], "args": ["${x}"], "io_weight": "${x}"],
    ]
    for driver in Self.isolated {
      for options in sandbox { #expect(problems(driver, options) == "", "\(driver) \(options)") }
    }
    let cases: [(String, JSONObject)] = [
      ("exec", ["command": "${x}", "args": [1, true]]), ("java", ["class": "${x}", "jar_path": "${y}"]),
      ("java", ["class": "", "jar_path": "${x}", "java_version": 17]), ("docker", ["pids_limit": 4_194_304]),
      ("qemu", ["image_path": "/images/${x}", "port_map": ["http": 80], "accelerator": "kvm", "emulator": "arm"]),
      ("raw_exec", ["cgroup_v2_override": "/sys/fs/cgroup/a", "work_dir": "${x}", "denied_envvars": ["A*"]]),
      ("raw_exec", ["cgroup_v1_override": ["pids": "a/b", "cpu": "${x}"]]), ("external", ["anything": [-1]]),
    ]
    for (driver, options) in cases { #expect(problems(driver, options) == "", "\(driver) \(options)") }
    for mode in ["bridge", "none", "cni/lan"] {
      #expect(problems("exec", ["sysctl": ["net.core.somaxconn": 9]], mode: mode) == "")
      #expect(problems("qemu", ["port_map": ["http": 80]], mode: mode) == "")
    }
    for driver in Self.least.keys {
      for user in ["app", "0", "4294967294", "${x:-y}"] { #expect(problems(driver) { $0.user = user } == "") }
      for place in ["/srv/v", "./v", "${x}"] {
        #expect(problems(driver, change: mounting(place, "bidirectional")) == "")
      }
    }
    #expect(problems("raw_exec", change: mounting("dev")) == "" && problems("docker") { $0.user = "app:1" } == "")
  }
}
