import Codec
import Model
import Testing

@testable import Drivers

/// What is said about containers when their job is registered.
@Suite struct ContainerAdmissionTests {
  private func findings(_ options: JSONObject, driver: String = "docker", destination: String? = nil)
    -> (problems: [String], warnings: [String])
  {
    var task = JobTask()
    (task.name, task.driver, task.config) = ("t", driver, options)
    if options["image"] == nil { task.config["image"] = "app" }
    if let destination {
      var mount = VolumeMount()
      mount.destination = destination
      task.volumeMounts = [mount]
    }
    var (port, network, group, job) = (Port(), NetworkResource(), TaskGroup(), Job())
    port.label = "http"
    network.dynamicPorts = [port]
    (group.networks, group.tasks) = ([network], [task])
    job.taskGroups = [group]
    return DriverAdmission.findings(in: job)
  }

  private func local(_ options: JSONObject) -> JSONObject {
    let driver: JSONValue = ["name": "local", "options": [.object(options)]]
    return ["mount": ["source": "v", "target": "/v", "volume_options": [["driver_config": [driver]]]]]
  }

  @Test func whatNoNodeCouldRunIsRefused() {
    let cases: [(JSONObject, String)] = [
      (["image": "Upper"], "not an image name"), (["volumes": ["a:/b:odd"]], "\"odd\""),
      (["volumes": ["${NOMAD_ALLOC_DIR}/a:/b:odd"]], "\"odd\""), (["volumes": ["a:/b:U"]], "\"U\""),
      (["volumes": ["../.layers:/l"]], "writable layers"), (["volumes": ["a:/proc/x"]], "/proc/x"),
      (["shm_size": "much"], "shm_size"), (["cap_add": ["flying"]], "flying"), (["work_dir": "w"], "work_dir"),
      (["sysctl": ["vm.swappiness": "1"]], "vm.swappiness"), (["ulimit": ["nofile": "2:1"]], "nofile"),
      (["sysctl": ["net.core.somaxconn": "9"], "network_mode": "host"], "host's network"),
      (["entrypoint": [""]], "names no program"), (["ports": ["missing"]], "no port \"missing\""),
      (["extra_hosts": ["nowhere"]], "extra_hosts"), (["hostname": "a b"], "hostname"), (["nonsense": 1], "nonsense"),
      (["mount": ["type": "bind", "source": "${x}"]], "target is required"),
      (["dns_servers": ["a\nb"]], "control character"), (["devices": ["/dev/sda:/dev/pts/0"]], "the runtime's"),
      (local(["type": "nfs"]), "type and device"), (local(["type": "none", "device": "/d"]), "o = \"bind\""),
      (local(["type": "proc", "device": "proc"]), "cannot be a volume"),
      (local(["type": "tmpfs", "device": "tmpfs", "size": "1g"]), "options.size"),
    ]
    for (config, advice) in cases {
      let problems: [String] = findings(config).problems
      #expect(problems.count == 1 && "\(problems.joined())".contains(advice), "\(config): \(problems)")
    }
    #expect(findings([:], destination: "/a/../b").problems.count == 1)
    for volume in ["/etc:/e:U", "../alloc:/a:U", "/srv/a:/a:O,rslave"] {
      #expect(findings(["volumes": [.string(volume)]], driver: "podman").problems.count == 1, "\(volume)")
    }
  }

  @Test func theNVIDIARuntimeWithoutADeviceBlockIsWarnedOf() throws {
    #expect(findings(["runtime": "nvidia"]).warnings.first?.contains("reserves no GPU") == true)
    #expect(findings(["runtime": "runc"]).warnings.isEmpty)
    var (task, resources, device) = (JobTask(), Resources(), RequestedDevice())
    device.name = "nvidia/gpu"
    resources.devices = [device]
    (task.driver, task.config, task.resources) = ("docker", ["image": "app", "runtime": "nvidia"], resources)
    #expect(try ContainerAdmission.rehearse(task, in: TaskGroup()).isEmpty)
  }

  @Test func whatSomeNodeCanRunIsAccepted() {
    let configs: [JSONObject] = [
      ["privileged": true, "cap_add": ["all"], "pid_mode": "host", "ipc_mode": "host", "userns_mode": "host"],
      ["uts_mode": "host", "cgroupns": "host", "network_mode": "host", "runtime": "runc", "ports": ["unused"]],
      ["security_opt": ["seccomp=unconfined", "systempaths=unconfined"], "ulimit": ["rtprio": "9"]],
      ["security_opt": ["seccomp=/etc/profile.json"], "cpu_hard_limit": true, "oom_score_adj": 5],
      ["volumes": ["/:/host:ro,rslave", "..:/all", ".:/app"], "devices": [["host_path": "/dev/sda"]]],
      ["sysctl": ["net.core.somaxconn": "9"], "ports": ["http"], "extra_hosts": ["h:host-gateway"]],
      ["image": "${meta.image}", "entrypoint": [""], "args": ["${x}"], "shm_size": "${x}", "work_dir": "${x}"],
      ["volumes": ["${x}", "${x}:${y}", "a:/b:${x}"], "cap_add": ["${x}"], "ports": ["${x}"], "hostname": "${x}"],
      ["network_mode": "${x}", "ipv4_address": "10.0.0.2"], ["network_mode": "lan", "ipv4_address": "${x}"],
      ["network_mode": "${x}", "ports": ["unused"], "sysctl": ["net.a": "${x}"], "labels": ["image": "${x}"]],
      ["mount": [["type": "${x}", "target": "/a"], ["type": "bind", "source": "${x}", "target": "${y}"]]],
      ["devices": [["host_path": "${x}"]], "extra_hosts": ["h:${x}"], "privileged": "${x}"],
      local(["type": "cifs", "device": "//nas/share", "o": "username=u,password=secret"]),
      local(["type": "none", "device": "${x}", "o": "bind"]),
    ]
    for config in configs {
      let found = findings(config)
      #expect(found.problems.isEmpty && found.warnings.isEmpty, "\(config): \(found)")
    }
  }

  @Test func theDaemonsSocketAndIgnoredOptionsGetAWarning() {
    let sockets = [
      findings(["volumes": ["/var/run/docker.sock:/tmp/s:ro"]]), findings([:], destination: "/var/run/docker.sock"),
      findings(["mount": ["type": "bind", "source": "/run/podman/podman.sock", "target": "/s"]], driver: "podman"),
    ]
    for found in sockets {
      #expect(found.problems.isEmpty && ["routing", "logs", "metrics"].allSatisfy(found.warnings.joined().contains))
    }
    let surplus = findings(["port_map": ["http": 80, "grpc": 81]])
    #expect(surplus.problems.isEmpty && surplus.warnings.count == 1 && surplus.warnings[0].contains("port_map.grpc"))
  }

  @Test func theKernelGetsAddressesAndWholePasswords() throws {
    func parameters(_ type: String, _ device: String, _ options: String) throws -> [String] {
      var decoder = ConfigDecoder(driver: "docker", config: JSONObject())
      let volume = VolumeFileSystem(name: "v", options: ["type": type, "device": device, "o": options], &decoder)
      return try #require(volume).parameters { "[\($0)]" }.map { $0 + ($1.map { "=" + $0 } ?? "") }
    }
    #expect(
      try parameters("cifs", "//nas/share", "rw,password=a,,b=c,noperm")
        == ["source=//nas/share", "password=a,b=c", "noperm", "addr=[nas]"])
    #expect(
      try parameters("nfs", ":/export", "addr=nas,ro,nolock") == ["source=:/export", "addr=[nas]", "nolock", "ro"])
    #expect(try parameters("nfs4", "nas:/export", "") == ["source=nas:/export", "addr=[nas]"])
  }
}
