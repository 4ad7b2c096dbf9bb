internal import Codec
internal import Isolation
internal import Linux
internal import Model

/// The part of `DriverAdmission` for `exec`, `java`, `qemu` and `raw_exec`.
enum ProgramAdmission {
  private static let known: KnownValues = KnownValues(standIns: [
    "class": "Main", "command": "program", "image_path": "image", "jar_path": "app.jar", "seccomp": "unconfined",
    "source": "/source", "target": "/target",
  ])

  /// Does nothing for other drivers.
  static func rehearse(_ task: JobTask, in group: TaskGroup) throws(DriverError) {
    guard ["exec", "java", "qemu", "raw_exec"].contains(task.driver) else { return }
    try DriverAdmission.check(account: task.user, of: "user")
    if task.user.contains(":"), !task.user.isInterpolated {
      throw DriverError(.configuration, "user \"\(task.user)\": only containers take a group; name the user alone")
    }
    if task.isPlainCommand { return }
    var start: TaskStart = DriverAdmission.start(of: task, folder: task.driver == "raw_exec" ? "/task" : "")
    start.config = known(task.config)
    start.userNamespace = UserNamespace(firstID: 1 << 30)
    let networks: [NetworkResource] = group.networks + group.tasks.flatMap { $0.resources?.networks ?? [] }
    if networks.contains(where: { !["", "host"].contains($0.mode) }) { start.network.namespacePath = "/network" }
    if task.driver == "raw_exec" {
      return try DriverAdmission.check(RawExecDriver.sandbox(for: start, RawExecDriver.Settings()))
    }
    let settings: IsolationSettings = allowingEverything(for: start.config)
    let isolation: IsolationConfig
    let arguments: [String]
    switch task.driver {
    case "java":
      // Either may turn out empty.
      if ["class", "jar_path"].contains(where: { task.config[$0]?.stringValue?.isInterpolated == true }) {
        (start.config["class"], start.config["jar_path"]) = ("Main", nil)
      }
      let config: JavaDriver.Config = try JavaDriver.Config(start.config, settings)
      (isolation, arguments) = (config.isolation, config.arguments)
    case "qemu":
      let config: QemuConfig = try QemuConfig(start.config, settings)
      if let megabytes = task.resources?.memoryMB { start.resources.memoryBytes = min(max(megabytes, 0), 1024) << 20 }
      start.environment = networks.flatMap { $0.reservedPorts + $0.dynamicPorts }.flatMap { port in
        ["HOST", "ALLOC"].map { JobTask.variableName("NOMAD_\($0)_PORT_\(port.label)") + "=1024" }
      }
      (isolation, arguments) = (config.isolation, try VirtualMachine(start, config).arguments())
    default:
      let config: ExecDriver.Config = try ExecDriver.Config(start.config, settings)
      (isolation, arguments) = (config.isolation, [config.command] + config.arguments)
    }
    let command: Command = Command("program", arguments: arguments)
    try DriverAdmission.check(
      IsolatedTasks(settings: settings).sandbox(for: start, command: command, config: isolation))
  }

  /// A node that also has the seccomp profile which the block names.
  static func allowingEverything(for config: JSONObject) -> IsolationSettings {
    var settings: IsolationSettings = IsolationSettings()
    (settings.allowedCapabilities, settings.allowedHostPaths, settings.deniedUsers) = (Capability.allNames, ["/"], [])
    (settings.allowsUnconfinedSeccomp, settings.allowsSeccompLog, settings.allowsNewPrivileges) = (true, true, true)
    var decoder: ConfigDecoder = ConfigDecoder(driver: "", config: config)
    if let profile = decoder.text("seccomp"), !profile.isEmpty, !profile.contains("/") {
      settings.seccompProfiles[profile] = #"{"defaultAction": "SCMP_ACT_ALLOW"}"#
    }
    return settings
  }
}

extension JobTask {
  /// Whether it is just a command with arguments, as most are. Building its sandbox would only slow registrations down.
  fileprivate var isPlainCommand: Bool {
    func isText(_ value: JSONValue) -> Bool { value.stringValue?.utf8.contains(0) == false }
    guard driver == "exec" || driver == "raw_exec", volumeMounts.isEmpty, let command = config["command"],
      isText(command), command != ""
    else { return false }
    return config.members.allSatisfy { key, value in
      key == "command" || (key == "args" && value.arrayValue?.allSatisfy(isText) == true)
    }
  }
}
