internal import Autoscaling
internal import ClientConfig
internal import Codec
internal import Glibc
internal import Linux
internal import Log
internal import Model
internal import Notifications
internal import Server
internal import Transport

/// Refuses a configuration that can't work, or that asks for something that this version does not do: never accepted and
/// ignored.
enum ConfigurationCheck {
  static func run(_ configuration: AgentConfiguration, _ object: JSONObject) throws(ConfigurationError) {
    var problems: [String] = []
    if !configuration.server.enabled, !configuration.client.enabled {
      problems.append(
        "neither server nor client is enabled: set server { enabled = true } or client { enabled = true }, "
          + "or use -dev")
    }
    if configuration.dataDir.isEmpty {
      problems.append("data_dir is missing: set it to a directory for the agent's exclusive use")
    }
    if !configuration.dataDir.isEmpty, !configuration.dataDir.hasPrefix("/") {
      problems.append("data_dir must be an absolute path")
    }
    if LogLevel(named: configuration.logLevel) == nil {
      problems.append("log_level: \"\(configuration.logLevel)\" is not one of TRACE, DEBUG, INFO, WARN, ERROR")
    }
    if configuration.enableSyslog, SyslogSink(facility: configuration.syslogFacility) == nil {
      problems.append("syslog_facility: \"\(configuration.syslogFacility)\" is not a facility such as LOCAL0 or DAEMON")
    }
    problems += configuration.acl.problems + configuration.telemetry.problems
    if configuration.server.enabled { problems += configuration.server.autoscaler.problems }
    problems += NotifyConfiguration.problems(of: configuration.server.notify)
    problems += configuration.server.introduction.problems + configuration.audit.problems
    problems += tlsProblems(configuration) + unverifiedCallerProblems(configuration.tls, object)
    problems += ConsulSection.problems(of: configuration.consuls)
    if configuration.client.enabled, let problem = configuration.client.networks.problem {
      problems.append("client: \(problem)")
    }
    if let problem = CgroupParent(configuration.client.cgroupParent).problem {
      problems.append("client.cgroup_parent: \(problem)")
    }
    if let problem = gossipKeyProblem(configuration.server.encryptKey) { problems.append(problem) }
    problems += configuration.identityProblems
    problems += configuration.server.mesh.problems
    // "aead" is Nomad's default, a key in the data directory, which is what Serai has.
    if object["KEKProviders"]?.arrayValue?.contains(where: { $0["Provider"] != "aead" }) == true {
      problems.append("keyring: this version does not support this block: remove it, and see server.variables_key_file")
    }
    problems += UnusedOptions(in: object).refused.map { "\($0): this version does not support this option: remove it" }
    for (name, address) in [
      ("http", configuration.advertise.http), ("rpc", configuration.advertise.rpc),
      ("serf", configuration.advertise.serf),
    ] where !address.isEmpty && !address.contains("{{") {
      do throws(RPCError) {
        _ = try Resolver.split(address)
      } catch {
        problems.append("advertise.\(name): \(error.message)")
      }
    }
    for name in [
      ("port http", configuration.ports.http), ("port rpc", configuration.ports.rpc),
      ("port serf", configuration.ports.serf),
      // -1 turns these off, as in Consul.
      ("port dns", configuration.ports.dns == -1 ? 0 : configuration.ports.dns ?? 0),
      ("port consul_api", configuration.ports.consulAPI == -1 ? 0 : configuration.ports.consulAPI),
    ]
    where !(0...65535).contains(name.1) {
      problems.append("\(name.0): \(name.1) is not a valid port")
    }
    for (key, name) in [
      ("EnableRedundancyZones", "enable_redundancy_zones"), ("EnableCustomUpgrades", "enable_custom_upgrades"),
    ] where object["Autopilot"]?[key] == true {
      problems.append("autopilot.\(name): this version does not support this option: set it to false")
    }
    let expected = configuration.server.bootstrapExpect
    if expected < 0 { problems.append("server.bootstrap_expect is \(expected): set it to the number of servers") }
    let most = configuration.server.jobMaxPriority
    for (name, value, range) in [
      ("job_max_priority", most, 100...JobLimits.priorities.upperBound),
      ("job_default_priority", configuration.server.jobDefaultPriority, 1...max(most, 1)),
    ] where !range.contains(value) {
      problems.append("server.\(name) is \(value): it must be from \(range.lowerBound) to \(range.upperBound)")
    }
    for (name, span) in spans(configuration) where span < .milliseconds(1) && span != .zero {
      problems.append("\(name): \(span) is too short: write a number with its unit, such as \"30s\"")
    }
    problems += AutoJoin.problems(in: configuration)
    for (name, text) in durations(configuration) where Nanoseconds(parsing: text) == nil {
      problems.append("\(name): \"\(text)\" is not a duration such as 30s or 24h")
    }
    let volumes: HostVolumeSettings = configuration.client.dynamicHostVolumes
    for (name, path) in [("host_volumes_dir", volumes.directory), ("host_volume_plugin_dir", volumes.pluginDirectory)]
    where !path.isEmpty && !path.hasPrefix("/") {
      problems.append("client.\(name): \"\(path)\" must be an absolute path")
    }
    for (name, volume) in configuration.client.hostVolumes.sorted(by: { $0.key < $1.key }) {
      if !volume.path.hasPrefix("/") || volume.path.split(atASCII: "/").contains("..") {
        problems.append(
          "client.host_volume \"\(name)\".path: \"\(volume.path)\" must be an absolute path of the host without \"..\"")
      }
    }
    for (source, target) in configuration.client.chrootEnv.sorted(by: { $0.key < $1.key }) {
      let parts = target.split(atASCII: "/")
      if !source.hasPrefix("/") || !target.hasPrefix("/") || (source.split(atASCII: "/") + parts).contains("..") {
        problems.append(
          "client.chroot_env: \"\(source)\" = \"\(target)\" must map a host path to a task path, both "
            + "absolute and without \"..\"")
      } else if parts.first.map({ ["proc", "sys", "dev"].contains($0) }) ?? true {
        problems.append(
          "client.chroot_env: \"\(target)\" is reserved inside tasks: choose another target for \(source)")
      }
    }
    problems += configuration.client.images.problems + configuration.client.templates.problems
    problems += LogSinkSection.problems(of: configuration.client.logSinks)
    let artifact = configuration.client.artifact
    for (name, text) in [
      ("http_max_size", artifact.httpMaxSize), ("decompression_size_limit", artifact.decompressionSizeLimit),
    ] where ByteSize.parse(text) == nil {
      problems.append("client.artifact.\(name): \"\(text)\" is not a size such as 100GB or 512MiB")
    }
    guard problems.isEmpty else {
      throw ConfigurationError(
        "invalid configuration:\n" + problems.map { "  * \($0)" }.joined(separator: "\n"))
    }
  }

  /// Options that are accepted but have no effect because of another option.
  static func warnings(_ configuration: AgentConfiguration) -> [String] {
    let tls = configuration.tls
    return [
      ("verify_https_client", tls.verifyHTTPSClient && !tls.enableHTTP, "http"),
      ("verify_server_hostname", tls.verifyServerHostname == true && !tls.enableRPC, "rpc"),
      ("rpc_upgrade_mode", tls.rpcUpgradeMode && !tls.enableRPC, "rpc"),
    ].filter(\.1).map {
      "tls.\($0.0) has no effect without tls.\($0.2) = true: connections are not encrypted or verified"
    } + configuration.identityWarnings
  }

  /// What a client's configuration names must be on this host when the agent starts: a task that finds out later can't help it.
  static func host(_ client: ClientSection) throws(ConfigurationError) {
    var problems: [String] = []
    for (name, volume) in client.hostVolumes.sorted(by: { $0.key < $1.key }) where !Files.exists(volume.path) {
      problems.append("client.host_volume \"\(name)\".path: there is no \(volume.path) on this host: create it first")
    }
    if !client.networkInterface.isEmpty, if_nametoindex(client.networkInterface) == 0 {
      problems.append(
        "client.network_interface: this host has no interface \"\(client.networkInterface)\": see `ip address`")
    }
    guard problems.isEmpty else { throw ConfigurationError(problems.joined(separator: "; ")) }
  }

  private static func tlsProblems(_ configuration: AgentConfiguration) -> [String] {
    let tls = configuration.tls
    // Only a server of a closed cluster has the CA's key.
    if tls.usesClusterCA, configuration.server.enabled, !configuration.joinsOpenly { return [] }

    var problems: [String] = []
    if tls.enableHTTP || tls.enableRPC {
      for (name, path) in [("ca_file", tls.caFile), ("cert_file", tls.certFile), ("key_file", tls.keyFile)]
      where path.isEmpty {
        problems.append(
          "tls.\(name) is missing: name a PEM file (`serai tls ca create` and `tls cert create` make them)")
      }
    }
    return problems
  }

  /// Whoever asks for callers' certificates believes that the API is closed. Only a file that turns all TLS off by name may keep the
  /// option, as generated files do.
  private static func unverifiedCallerProblems(_ tls: TLSSection, _ object: JSONObject) -> [String] {
    let isTurnedOff = ["EnableHTTP", "EnableRPC"].allSatisfy { object["TLSConfig"]?[$0] == false }
    guard tls.verifyHTTPSClient, !tls.enableHTTP, !isTurnedOff else { return [] }

    return ["tls.verify_https_client verifies no caller without TLS: set tls.http = true, or remove the option"]
  }

  private static func gossipKeyProblem(_ text: String) -> String? {
    guard !text.isEmpty else { return nil }
    guard let key = Blob(base64: text)?.bytes, [16, 24, 32].contains(key.count) else {
      return
        "server.encrypt: it must be base64 of 16, 24 or 32 bytes: `serai operator gossip keyring generate` makes one"
    }
    return nil
  }

  /// Spans of time that are read as nanoseconds where no unit is given.
  private static func spans(_ configuration: AgentConfiguration) -> [(String, Nanoseconds)] {
    [
      ("server.retry_interval", configuration.server.retryInterval),
      ("server.server_join.retry_interval", configuration.server.serverJoin.retryInterval),
      ("server.heartbeat_grace", configuration.server.heartbeatGrace),
      ("server.min_heartbeat_ttl", configuration.server.minHeartbeatTTL),
      ("server.raft_snapshot_interval", configuration.server.raftSnapshotInterval),
      ("client.gc_interval", configuration.client.gcInterval),
      ("client.drain_on_shutdown.deadline", configuration.client.drain?.deadline ?? .zero),
      ("client.server_join.retry_interval", configuration.client.serverJoin.retryInterval),
      ("autopilot.last_contact_threshold", configuration.autopilot.lastContactThreshold),
      ("autopilot.server_stabilization_time", configuration.autopilot.serverStabilizationTime),
    ]
  }

  private static func durations(_ configuration: AgentConfiguration) -> [(String, String)] {
    [
      ("client.max_kill_timeout", configuration.client.maxKillTimeout),
      ("client.artifact.http_read_timeout", configuration.client.artifact.httpReadTimeout),
      ("client.artifact.git_timeout", configuration.client.artifact.gitTimeout),
      ("client.artifact.s3_timeout", configuration.client.artifact.s3Timeout),
      ("client.artifact.gcs_timeout", configuration.client.artifact.gcsTimeout),
      ("server.node_gc_threshold", configuration.server.nodeGCThreshold),
      ("server.job_gc_interval", configuration.server.jobGCInterval),
      ("server.acl_token_gc_threshold", configuration.server.aclTokenGCThreshold),
      ("server.job_gc_threshold", configuration.server.jobGCThreshold),
      ("server.eval_gc_threshold", configuration.server.evalGCThreshold),
      ("server.batch_eval_gc_threshold", configuration.server.batchEvalGCThreshold),
      ("server.deployment_gc_threshold", configuration.server.deploymentGCThreshold),
      ("server.csi_plugin_gc_threshold", configuration.server.csiPluginGCThreshold),
    ] + (configuration.logRotateDuration.isEmpty ? [] : [("log_rotate_duration", configuration.logRotateDuration)])
  }
}
