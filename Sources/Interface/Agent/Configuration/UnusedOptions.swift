internal import Codec

/// Options that files may have and that this version does nothing with.
///
/// Most would change what the agent does, and are refused. Those that tune a mechanism which is not needed here (there is
/// one scheduler on the thread that owns the state, nothing calls home, …) are taken, and the log says that they have no
/// effect: a configuration written for Nomad should not have to be cut down to start.
struct UnusedOptions {
  /// By their names in files: `telemetry.circonus_api_token`.
  private(set) var refused: [String] = []
  /// By their names in files.
  private(set) var withoutEffect: [String] = []

  /// Options, and whole blocks, whose absence of effect harms nobody.
  private static let harmless: Set<String> = [
    "disable_update_check", "disable_anonymous_signature", "log_include_location", "autopilot",
    "reporting", "eventlog", "acl", "consul", "keyring", "sentinel", "rpc",
    "tls.tls_prefer_server_cipher_suites", "limits.https_handshake_timeout", "limits.rpc_handshake_timeout",
    "telemetry.disable_quota_utilization_metrics",
    "server.num_schedulers", "server.enabled_schedulers", "server.raft_protocol", "server.raft_multiplier",
    "server.raft_boltdb", "server.raft_logstore", "server.plan_rejection_tracker",
    "server.eval_nack_timeout_seconds", "server.deployment_query_rate_limit",
    "server.csi_volume_claim_gc_interval", "server.csi_volume_claim_gc_threshold",
    "server.root_key_gc_interval", "server.root_key_gc_threshold",
    "server.root_key_rotation_threshold", "server.node_intro_gc_threshold", "server.search", "server.event_buffer_size",
    "server.data_dir", "server.plan_apply_pipeline", "server.protocol_version", "server.start_timeout",
    "server.non_production", "server.license_path", "server.redundancy_zone", "server.upgrade_version",
    "server.enable_event_broker", "client.cpu_disable_dmidecode",
    "client.no_host_uuid", "client.client_min_port", "client.client_max_port", "client.min_dynamic_user",
    "client.max_dynamic_user", "client.users", "client.alloc_mounts_dir",
    "client.common_plugin_dir",
    "client.gc_parallel_destroys",
    "client.nomad_service_discovery", "client.artifact.hg_timeout",
    "client.artifact.disable_artifact_inspection", "client.artifact.disable_filesystem_isolation",
  ]

  /// Looks at a merged configuration, keys as in JSON.
  init(in object: JSONObject) {
    var unknown: [String]? = []
    // What does not fit the types is told elsewhere.
    _ = try? JSON.decode(AgentConfiguration.self, from: JSON.encode(object), unknownKeys: &unknown)
    for path in unknown ?? [] {
      let keys = path.split(separator: ".").map(String.init)
      guard Self.isSet(Self.value(keys, in: object)) else { continue }
      let name = OptionNames.inFiles(keys)
      // Of a block that is not acted on as a whole only the block is named.
      if let value = Self.value(keys, in: object)?.objectValue, !Self.harmless.contains(name) {
        for inner in value.keys where Self.isSet(value[inner]) {
          add(OptionNames.inFiles(keys + [inner]))
        }
      } else {
        add(name)
      }
    }
    withoutEffect += Self.hidden(in: object)
    withoutEffect += ConsulSection.unusedOptions(in: object)
    withoutEffect += VaultSettings(object["Vaults"]?.arrayValue?.compactMap(\.objectValue) ?? []).withoutEffect
    refused.sort()
    withoutEffect.sort()
  }

  /// Options that the search for unknown keys does not find: behind a label, in a block that is kept as JSON, or saying something
  /// with `false`.
  private static func hidden(in object: JSONObject) -> [String] {
    let server: JSONValue? = object["Server"]
    let volumes: JSONObject = object["Client"]?["HostVolumes"]?.objectValue ?? JSONObject()
    return [
      ("client.host_volume.plugin_id", volumes.members.contains { isSet($0.value["PluginID"]) }),
      (
        "server.default_scheduler_config.node_limit_for_feasibility_checks",
        isSet(server?["DefaultSchedulerConfig"]?["NodeLimitForFeasibilityChecks"])
      ),
      ("server.enable_event_broker", server?["EnableEventBroker"] == false),
    ].filter(\.1).map(\.0)
  }

  private mutating func add(_ name: String) {
    let parts = name.split(separator: ".")
    let isHarmless = (1...max(parts.count, 1)).contains {
      Self.harmless.contains(parts.prefix($0).joined(separator: "."))
    }
    if isHarmless { withoutEffect.append(name) } else { refused.append(name) }
  }

  /// Whether it says anything: false, zero and empty are what holds without it.
  private static func isSet(_ value: JSONValue?) -> Bool {
    switch value {
    case nil, .null, .bool(false), .int(0), .string(""): false
    case .array(let elements): !elements.isEmpty
    case .object(let object): object.members.contains { isSet($0.value) }
    default: true
    }
  }

  private static func value(_ keys: [String], in object: JSONObject) -> JSONValue? {
    var value: JSONValue? = .object(object)
    for key in keys { value = value?[key] }
    return value
  }
}
