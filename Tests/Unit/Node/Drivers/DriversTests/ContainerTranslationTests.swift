import Codec
import Images
import Isolation
import Linux
import Model
import Supervisor
import Testing

@testable import Drivers

/// From a container's `config` block and image to its sandbox.
@Suite struct ContainerTranslationTests {
  private static let permissive: JSONObject = [
    "allow_privileged": true, "allow_caps": ["all"], "volumes": [["enabled": true]],
  ]

  private func sandbox(
    _ options: JSONObject = [:], driver: String = "docker", plugin: JSONObject? = nil,
    image: ImageConfiguration? = nil, change: (inout TaskStart) -> Void = { _ in }
  ) throws -> Sandbox {
    var config: JSONObject = options
    config["image"] = "app"
    var task = TaskStart(
      allocationID: Identifier(high: 1, low: 2), taskName: "web", attempt: 3, config: config, environment: ["BOTH=job"],
      user: "", resources: TaskLimits(cpuMHz: 500, memoryBytes: 64 << 20),
      directories: TaskDirectories(allocation: "/data/alloc/x", task: "web"),
      logs: LogRotation(directory: "/data/alloc/x/alloc/logs", maxFiles: 1, maxFileBytes: 1))
    task.userNamespace = UserNamespace(firstID: 1 << 20)
    task.resources.coreMHz = 2000
    change(&task)
    var settings = ContainerSettings(driver: driver, plugin: plugin)
    settings.volumesDirectory = "/data/volumes"
    try #require(settings.problem == nil)
    var plain = ImageConfiguration()
    plain.command = ["run"]
    let made = try ContainerSandbox(
      task: task, config: try ContainerConfig(config, settings), settings: settings, image: image ?? plain,
      layers: ["/layers/1", "/layers/2"]
    ).make()
    _ = try Plan(made.sandbox)
    return made.sandbox
  }

  private func refusal(_ options: JSONObject, driver: String = "docker", plugin: JSONObject? = nil) -> String {
    #expect(throws: DriverError.self) { try sandbox(options, driver: driver, plugin: plugin) }?.message ?? ""
  }

  private func mount(at target: String, _ options: JSONObject, driver: String = "docker") throws -> Mount {
    try #require(try sandbox(options, driver: driver, plugin: Self.permissive).mounts.last { $0.target == target })
  }

  @Test func theDefaultIsRootInTheAllocationsUserNamespace() throws {
    let sandbox: Sandbox = try sandbox()
    #expect(sandbox.user == "0" && sandbox.userNamespace == UserNamespace(firstID: 1 << 20))
    #expect(sandbox.capabilities == Capability.defaultNames && sandbox.ambientCapabilities.isEmpty)
    #expect(sandbox.seccomp == .container && !sandbox.usesInit && !sandbox.noNewPrivileges)
    #expect(sandbox.image?.layers == ["/layers/1", "/layers/2"] && sandbox.image?.marker == "/.dockerenv")
    #expect(sandbox.mounts.map(\.target) == ["/secrets", "/local", "/alloc", "/alloc/logs", "/etc/hostname"])
  }

  @Test func theCommandLineFollowsDockersRules() throws {
    var image = ImageConfiguration()
    (image.entrypoint, image.command) = (["entry", "-e"], ["cmd"])
    let cases: [(JSONObject, [String])] = [
      ([:], ["entry", "-e", "cmd"]), (["args": ["a"]], ["entry", "-e", "a"]),
      (["command": "c", "args": ["a"]], ["entry", "-e", "c", "a"]), (["entrypoint": ["own"]], ["own"]),
      (["entrypoint": "own", "args": ["a"]], ["own", "a"]), (["entrypoint": [""], "command": "c"], ["c"]),
      (["entrypoint": []], ["entry", "-e", "cmd"]),
    ]
    for (config, words) in cases {
      let command: Command = try sandbox(config, image: image).command
      #expect([command.name] + command.arguments == words, "\(config)")
    }
    #expect(refusal(["entrypoint": [""]]).contains("names no program"))
  }

  @Test func theJobOverridesTheImage() throws {
    var image = ImageConfiguration()
    (image.command, image.user, image.workingDirectory) = (["run"], "app:staff", "srv")
    image.environment = ["BOTH=image", "PATH=/old", "PATH=/opt/bin", "malformed"]
    let plain: Sandbox = try sandbox(image: image)
    #expect(plain.command.environment.sorted() == ["BOTH=job", "HOSTNAME=", "PATH=/opt/bin"])
    #expect(plain.user == "app:staff" && plain.command.workingDirectory == "/srv")
    let own: Sandbox = try sandbox(["work_dir": "/w"], image: image) { $0.user = "5" }
    #expect(own.user == "5" && own.command.workingDirectory == "/w")
  }

  @Test func mapsHaveBothShapes() throws {
    let maps: JSONObject = ["ulimit": ["nofile": "1:2"], "sysctl": ["kernel.msgmax": "9"], "tmpfs": ["/t": "size=1m"]]
    var lists = JSONObject()
    for (key, value) in maps.members { lists[key] = [value] }
    let sandbox: Sandbox = try sandbox(maps)
    #expect(try self.sandbox(lists) == sandbox)
    #expect(sandbox.resourceLimits.last == ResourceLimit(.openFiles, soft: 1, hard: 2))
    #expect(sandbox.sysctls == [Sysctl("kernel.msgmax", "9")])
    #expect(sandbox.mounts.contains { $0.source == .temporary(sizeBytes: 1 << 20, permissions: 0o1777) })
  }

  /// Advisories: CVE-2026-14896.
  @Test func volumesAreRelativeAbsoluteOrNamed() throws {
    let relative: Mount = try mount(at: "/c", ["volumes": ["local/../local/c:/c/:ro,z"]])
    #expect(relative.source == .bind("/data/alloc/x/web/local/c") && relative.trustedPrefix == "/data/alloc/x")
    #expect(relative.attributes == [.readOnly] && relative.hasTaskIDs)
    #expect(try mount(at: "/h", ["volumes": ["/srv:/h"]]).source == .bind("/srv"))
    let named: Mount = try mount(at: "/n", ["volumes": ["db:/n"], "volume_driver": "local"])
    #expect(named.source == .bind("/data/volumes/db") && named.isFilledFromImage)
    let block: JSONValue = ["source": "db", "target": "/n", "volume_options": [["no_copy": true]]]
    #expect(try !mount(at: "/n", ["mount": block]).isFilledFromImage)
    let nested: [String] = try sandbox(["volumes": ["a:/x/y/z", "b:/x"]]).mounts.map(\.target)
    #expect(nested.filter { $0.hasPrefix("/x") } == ["/x", "/x/y/z"])
  }

  @Test func theNodesGatesAreNomadsDefaults() throws {
    let gated: [(JSONObject, String)] = [
      (["privileged": true], "allow_privileged"), (["cap_add": ["NET_RAW"]], "allow_caps"),
      (["volumes": ["/etc:/e"]], "volumes are not enabled"), (["volumes": ["../../y:/e"]], "volumes are not enabled"),
      (["mount": ["source": "db", "target": "/d"]], "volumes are not enabled"),
      (["security_opt": ["systempaths=unconfined"]], "allow_privileged"),
    ]
    for (config, advice) in gated {
      #expect(refusal(config).contains(advice), "\(config)")
      #expect(refusal(config, driver: "podman").contains(advice), "\(config)")
      _ = try sandbox(config, plugin: Self.permissive)
      _ = try sandbox(config, driver: "podman", plugin: JSONObject())
    }
    #expect(refusal(["pids_limit": 11], plugin: ["pids_limit": 10]).contains("above this node's limit"))
    #expect(refusal(["runtime": "nvidia"], plugin: ["allow_runtimes": ["runc"]]).contains("allow_runtimes"))
    #expect(refusal(["userns_mode": "host"], plugin: ["allow_host_userns": false]).contains("allow_host_userns"))
  }

  @Test func mistakesAndWhatNeedsADaemonAreRefusedByName() {
    let cases: [(JSONObject, String)] = [
      (["network_mode": "container:a"], "\"container:a\" needs a container daemon"),
      (["network_mode": "lan", "ipv6_address": "10.0.0.2"], "must be an IPv6 address"),
      (["runtime": "kata"], "\"kata\""),
      (["logging": [["type": "fluentd"]]], "\"fluentd\""), (["ipv4_address": "10.0.0.2"], "ipv4_address"),
      (["mount": ["target": "/d", "volume_options": ["driver_config": ["name": "pxd"]]]], "\"pxd\""),
      (["volumes": ["a:/b:odd"]], "\"odd\""), (["volumes": ["../.layers:/l"]], "writable layers"),
      (["tmpfs": ["/proc/meminfo"]], "/proc/meminfo"), (["devices": ["/dev/zero:/proc/stat"]], "/proc/stat"),
      (["devices": ["/dev/zero:/z"], "volumes": ["/dev:/dev"]], "a mount at /dev"),
      (["devices": ["/etc:/z"]], "below /dev"), (["devices": ["nvidia.com/gpu=all"]], "device \"nvidia/gpu\""),
      (["volumes": ["a:/proc/sys"]], "/proc/sys"), (["shm_size": "99999999999999999999"], "shm_size"),
      (["memory_hard_limit": -1], "memory_hard_limit"), (["port_map": ["a": 70000]], "port_map.a"),
      (["mount": ["source": "../up", "target": "/d"]], "volume name"), (["devices": [""]], "below /dev"),
      (["security_opt": ["selinux=x"]], "selinux=x"), (["working_dir": "/"], "unknown key"),
    ]
    for (config, advice) in cases { #expect(refusal(config, plugin: Self.permissive).contains(advice), "\(config)") }
  }

  @Test func whatATaskWouldOnlyNoticeNeverFailsIt() throws {
    let closed: JSONObject = ["allow_host_userns": false]
    #expect(try sandbox { $0.hostSocket = "/run/s" }.userNamespace == nil)
    #expect(try sandbox(plugin: closed) { $0.hostSocket = "/run/s" }.userNamespace != nil)
    // Without a high range.
    #expect(try sandbox { $0.environment = ["PUID=297536"] }.userNamespace == nil)
    #expect(try sandbox(plugin: closed) { $0.environment = ["PUID=297536"] }.userNamespace != nil)
    #expect(try sandbox(["args": ["300000"]]) { $0.environment = ["TIMEOUT=297536"] }.userNamespace != nil)
  }

  @Test func noNumberOfNamedIDsBringsTheHosts() throws {
    let ids: UserNamespace? = try sandbox(["args": ["gosu", "2000000:3000000"]]) {
      $0.userNamespace?.firstHighID = 1 << 31
      $0.user = "0:4000000000"
      $0.namedIDs = (10..<500).map { $0 << 20 }
    }.userNamespace
    #expect(ids?.hostID(4_000_000_000) != nil && ids?.hostID(10 << 20) != nil && ids?.hostID(499 << 20) == nil)
    let few = try sandbox(["args": ["gosu", "2000000:3000000"]]) { $0.userNamespace?.firstHighID = 1 << 31 }
    #expect(few.userNamespace?.hostID(3_000_000) != nil)
  }

  @Test func podmansModesOfUserNamespaces() throws {
    var image = ImageConfiguration()
    (image.command, image.user) = (["run"], "app")
    for (mode, user) in [
      ("keep-id", "0:0"), ("keep-id:uid=5,gid=6", "5:6"), ("auto:size=8192", "app"), ("nomap", "app"),
    ] {
      let made: Sandbox = try sandbox(["userns": .string(mode)], driver: "podman", image: image)
      #expect(made.user == user && made.userNamespace != nil, "\(mode)")
    }
    #expect(try sandbox(["userns": "keep-id:uid=5"], driver: "podman") { $0.user = "7" }.user == "7")
    for mode in ["keep-id:uid=-1", "keep-id:uid", "auto:uidmapping=0:1:1", "nomap:size=1"] {
      #expect(refusal(["userns": .string(mode)], driver: "podman").contains("not supported"), "\(mode)")
    }
    #expect(refusal(["userns_mode": "keep-id"]).contains("must be"))
  }

  @Test func onlyWhatAUserNamespaceCannotDoGetsTheHostsIDs() throws {
    let needing: [JSONObject] = [
      ["privileged": true], ["userns_mode": "host"], ["cap_add": ["net_admin"]], ["group_add": ["70000"]],
      ["volumes": ["/mnt:/mnt:rslave"]],
    ]
    for config in needing {
      let sandbox: Sandbox = try sandbox(config, plugin: Self.permissive)
      #expect(sandbox.userNamespace == nil, "\(config)")
      #expect(sandbox.mounts.first { $0.target == "/alloc/logs" }?.attributes == [])
    }
    let others: [JSONObject] = [
      ["cap_add": ["sys_ptrace", "chown"]], ["pid_mode": "host"], ["volumes": ["/srv:/srv"]],
    ]
    for config in others { #expect(try sandbox(config, plugin: Self.permissive).userNamespace != nil, "\(config)") }
  }

  @Test func anExposedPrivilegedPortCountsOnTheHostsNetworkUnlessTheJobHasPorts() throws {
    var image = ImageConfiguration()
    (image.command, image.exposedPorts) = (["run"], ["80/tcp"])
    #expect(try sandbox(image: image).userNamespace == nil)
    #expect(try sandbox(image: image) { $0.network.namespacePath = "/run/netns/x" }.userNamespace != nil)
    #expect(try sandbox(image: image) { $0.environment = ["NOMAD_HOST_PORT_http=20000"] }.userNamespace != nil)
  }

  @Test(arguments: [("53/udp", true), ("8080/tcp", false)])
  func allUsersOfAnImageThatExposesALowPortBindOneBesideTheGroupsPorts(port: String, isForAll: Bool) throws {
    var image: ImageConfiguration = ImageConfiguration()
    (image.command, image.exposedPorts) = (["run"], [port])
    let made: Sandbox = try sandbox(image: image) {
      ($0.environment, $0.lowPorts) = (["NOMAD_HOST_PORT_metrics=9153"], LowPorts(closed: 1, own: []))
    }
    #expect(made.userNamespace != nil && made.lowPorts?.isForAllUsers == isForAll)
  }

  @Test func profilesAndLabelsAreRefusedOnlyWhereTheyWouldConfine() throws {
    var settings: ContainerSettings = ContainerSettings(driver: "docker", plugin: nil)
    func isAccepted(_ option: String) -> Bool {
      (try? ContainerConfig(["image": "app", "security_opt": [.string(option)]], settings)) != nil
    }
    let options: [String] = ["apparmor=docker-default", "apparmor:own", "label=type:spc_t", "label:level:s0:c1,c2"]
    #expect(options.map(isAccepted) == [true, true, true, true])
    settings.host.hasAppArmor = true
    #expect(options.map(isAccepted) == [true, false, true, true])
    settings.host.hasSELinux = true
    #expect(options.map(isAccepted) == [true, false, true, false])
  }

  @Test func podmansOwnSpellings() throws {
    func mode(_ driver: String) throws -> TaskNetworkRequest.Mode {
      try ContainerConfig(["image": "app", "network_mode": "podman"], ContainerSettings(driver: driver, plugin: nil))
        .network.mode
    }
    #expect(try mode("podman") == .own("bridge") && mode("docker") == .own("cni/podman"))
    #expect(try mount(at: "/v", ["volumes": ["/srv:/v:dev,idmap"]], driver: "podman").allowsDevices)
    #expect(try !mount(at: "/v", ["volumes": ["/srv:/v:idmap"]], driver: "podman").allowsDevices)
    #expect(refusal(["volumes": ["a:/v:idmap=uids=0-1-10"]], driver: "podman").contains("idmap=uids"))
    #expect(refusal(["tmpfs": ["/t:size=-1%"]], driver: "podman").contains("size=-1%"))
  }

  @Test func limitsAreTheJobs() throws {
    let limits: CgroupLimits = try sandbox(["cpu_hard_limit": true, "memory_hard_limit": 100, "pids_limit": 7]).limits
    #expect(limits.cpuQuotaMicroseconds == 25_000 && limits.pids == 7)
    #expect(limits.memoryBytes == 100 << 20 && limits.memoryReservationBytes == 64 << 20)
    let podman: CgroupLimits = try sandbox(["memory_reservation": "32m", "memory_swap": "96m"], driver: "podman").limits
    #expect(podman.memoryReservationBytes == 32 << 20 && podman.swapBytes == 32 << 20)
    #expect(try sandbox(["memory_swap": "-1"], driver: "podman").limits.swapBytes > 1 << 60)
  }

  @Test func stopSignalsAreNamesOrNumbers() {
    let texts: [String] = ["SIGQUIT", "int", "3", "SIGRTMIN+3", "", "0", "SIGRTMIN+99"]
    #expect(texts.map { ContainerSandbox.signal($0, named: SignalNames.number) } == [3, 2, 3, 37, nil, nil, nil])
  }

  @Test func theUsualPluginBlocksLoad() {
    let docker: JSONObject = [
      "endpoint": "unix:///var/run/docker.sock", "infra_image": "pause", "extra_labels": ["job_name", "task*"],
      "gc": [["image": false, "image_delay": "1h", "container": true, "dangling_containers": [["enabled": true]]]],
      "volumes": [["enabled": true, "selinuxlabel": "z"]], "auth": [["config": "/etc/auth.json"]],
    ]
    let settings = ContainerSettings(driver: "docker", plugin: docker)
    var store = ImageStoreSettings()
    settings.apply(to: &store)
    #expect(settings.problem == nil && settings.attributes(hasGVisor: false)["driver.docker.volumes.enabled"] == "true")
    #expect(!store.removesUnusedImages && store.unusedImageAge == .seconds(3600))
    #expect(store.authConfigFile == "/etc/auth.json")
    #expect(ContainerSettings(driver: "docker", plugin: nil, options: ["docker.volumes.enabled": "true"]).allowsVolumes)
    #expect(ContainerSettings(driver: "docker", plugin: ["alow_caps": []]).problem?.contains("allow_caps") == true)
  }

  @Test(arguments: ["docker", "podman"]) func theJobspecKnowsTheSameKeys(driver: String) throws {
    let text: String = refusal(["no such key": 1], driver: driver)
    let known = try #require(text.split(separator: "(keys: ").last).dropLast().split(separator: ", ").map(String.init)
    #expect(known.sorted() == DriverConfig.keys(of: driver)?.sorted())
  }
}
