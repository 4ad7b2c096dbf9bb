internal import Codec
internal import Devices

/// The `config` of the agent's `plugin` block.
struct PluginSettings {
  var isEnabled: Bool = true
  var ignoredIDs: [String] = []
  var ignoredXIDs: Set<Int> = XID.harmless
  var fingerprintPeriod: Nanoseconds = .minutes(1)
  var shares: Int = 1
  /// How long NVML may take for one GPU before the call counts as hanging.
  var callTimeout: Nanoseconds = .seconds(5)
  /// How long a GPU stays unhealthy after a critical XID that needs no reset.
  var xidHoldPeriod: Nanoseconds = .minutes(5)
  /// Whether containers with `runtime = "nvidia"` and no `device` block get the GPUs that they name.
  var lendsGPUs: Bool = false
  /// In rising priority.
  var cdiDirectories: [String] = ["/etc/cdi", "/var/run/cdi"]
  /// What the agent does for the GPUs.
  var policy: DevicePolicy = .init()

  static let maximumShares: Int = 1000
  private static let defaultQuarantineAfter: Int = 3
  private static let maximumQuarantineAfter: Int = 100
  private static let xidCodes: ClosedRange<Int> = 1...9999

  init() {}

  init(_ config: JSONObject) throws(PluginError) {
    policy.tracksHealth = true
    policy.quarantineAfter = Self.defaultQuarantineAfter

    for (key, value) in config.members where value != .null {
      switch key {
      case "enabled": isEnabled = try Self.bool(key, value)
      case "lend_gpus": lendsGPUs = try Self.bool(key, value)
      case "ignored_gpu_ids": ignoredIDs = try Self.strings(key, value)
      case "ignored_xids":
        let codes: [Int] = (value.arrayValue ?? []).compactMap { $0.unquoted.integer(in: Self.xidCodes) }
        guard codes.count == value.arrayValue?.count else {
          throw Self.invalid(key, value, "a list of XID numbers, such as [54, 145]")
        }
        ignoredXIDs.formUnion(codes)
      case "fingerprint_period": fingerprintPeriod = try Self.duration(key, value)
      case "call_timeout": callTimeout = try Self.duration(key, value)
      case "xid_hold_period": xidHoldPeriod = try Self.duration(key, value)
      case "cdi_spec_dirs": cdiDirectories = try Self.strings(key, value)
      case "check_timeout": policy.checkTimeout = try Self.duration(key, value)
      case "check_command":
        policy.checkCommand = try Self.strings(key, value)
        if let program = policy.checkCommand.first, program.utf8.first != UInt8(ascii: "/") {
          throw Self.invalid(key, value, "a program's absolute path, followed by its arguments")
        }
      case "quarantine_after":
        guard let count = value.unquoted.integer(in: 0...Self.maximumQuarantineAfter), count != 1
        else {
          throw Self.invalid(key, value, "a number of jobs from 2 to \(Self.maximumQuarantineAfter), or 0 for never")
        }
        policy.quarantineAfter = count
      case "shares":
        guard let count = value.unquoted.integer(in: 1...Self.maximumShares)
        else { throw Self.invalid(key, value, "a whole number from 1 to \(Self.maximumShares)") }
        shares = count
      default:
        throw PluginError(
          "unknown option \"\(key)\": the options are enabled, ignored_gpu_ids, ignored_xids, fingerprint_period, shares, "
            + "lend_gpus, call_timeout, xid_hold_period, check_command, check_timeout, quarantine_after and cdi_spec_dirs"
        )
      }
    }
    if config["xid_hold_period"] ?? .null == .null {
      xidHoldPeriod = min(max(Nanoseconds(fingerprintPeriod.count * 5), .seconds(10)), .minutes(5))
    }
  }

  /// An entry is a whole UUID, or its beginning up to a hyphen as in `GPU-fef8089b`.
  func ignores(_ uuid: String) -> Bool {
    ignoredIDs.contains { uuid == $0 || ($0.utf8.count > 4 && uuid.hasPrefix($0 + "-")) }
  }

  private static func bool(_ key: String, _ value: JSONValue) throws(PluginError) -> Bool {
    guard let flag = value.boolValue ?? value.stringValue.flatMap({ Bool($0) }) else {
      throw invalid(key, value, "true or false")
    }
    return flag
  }

  private static func strings(_ key: String, _ value: JSONValue) throws(PluginError) -> [String] {
    guard let list = value.arrayValue, list.allSatisfy({ $0.stringValue != nil }) else {
      throw invalid(key, value, "a list of strings")
    }
    return list.compactMap(\.stringValue)
  }

  private static func duration(_ key: String, _ value: JSONValue) throws(PluginError) -> Nanoseconds {
    guard let duration = value.stringValue.flatMap({ Nanoseconds(parsing: $0) }),
      duration >= .milliseconds(1), duration <= .hours(8760)
    else { throw invalid(key, value, "a duration such as \"30s\", from 1ms to 8760h") }
    return duration
  }

  private static func invalid(_ key: String, _ value: JSONValue, _ expected: String) -> PluginError {
    PluginError("\(key) is \(JSON.text(value)) and must be \(expected)")
  }
}
