internal import API
internal import Autoscaling
internal import CCommit
internal import Cloud
internal import Codec
internal import Log
internal import Membership
internal import Model
internal import Notifications
internal import Server
internal import Telemetry

/// What the API tells of this agent.
struct Information: AgentInformation {
  let settings: Settings
  /// See `shown`.
  let configuration: JSONValue
  let server: Server?
  let membership: Membership?
  let certificates: CertificateWatch
  let notifications: NotificationService?
  let instance: String
  /// Reads the files again; returns why that failed.
  let reloading: @Sendable () async -> String?

  var name: String { server == nil ? settings.nodeName : "\(settings.nodeName).\(settings.configuration.region)" }
  var region: String { settings.configuration.region }
  var datacenter: String { settings.configuration.datacenter }
  var version: String { settings.version }
  var isDebugging: Bool { settings.configuration.enableDebug }
  var certificateSecondsLeft: [String: Int] { certificates.secondsLeft }
  var refusedCertificate: String? { certificates.recentRefusal }
  var telemetry: TelemetryOptions { settings.telemetry }
  var logFile: String? {
    settings.configuration.logFile.isEmpty ? nil : FileSink.file(at: settings.configuration.logFile)
  }
  var leader: String { server?.leaderAddress ?? "" }
  var peers: [String] { server?.peerAddresses ?? [] }

  func reload() async -> String? { await reloading() }
  func testNotifications(_ name: String?) async -> [String: String] { await notifications?.test(name) ?? [:] }

  /// The configuration with defaults, and what files said beyond what this version acts on; secrets left out.
  static func shown(_ settings: Settings, _ object: JSONObject) -> JSONValue {
    var shown = settings.configuration
    shown.client.introductionToken = shown.client.introductionToken.isEmpty ? "" : "<redacted>"
    shown.server.encryptKey = shown.server.encryptKey.isEmpty ? "" : "<redacted>"
    shown.server.autoscaler = shown.server.autoscaler.redacted
    shown.server.notify = shown.server.notify.map(\.redacted)
    shown.client.logSinks = shown.client.logSinks.map(\.redacted)
    shown.acl.replicationToken = shown.acl.replicationToken.isEmpty ? "" : "<redacted>"
    for list in [\AgentConfiguration.server.retryJoin, \.server.serverJoin.retryJoin, \.client.serverJoin.retryJoin] {
      shown[keyPath: list] = shown[keyPath: list].map(JoinSource.redacted)
    }
    shown.consuls = shown.consuls.map(\.redacted)
    for index in shown.vaults.indices where shown.vaults[index]["Token"] != nil {
      shown.vaults[index]["Token"] = "<redacted>"
    }
    guard case .object(var value)? = try? JSON.decode(JSONValue.self, from: JSON.encode(shown)) else { return .null }
    for (key, member) in object.members where value[key] == nil { value[key] = member }
    value["Version"] = ["Version": .string(settings.version), "VersionPrerelease": "", "VersionMetadata": ""]
    value["VersionPrerelease"] = ""
    value["Revision"] = .string(String(cString: serai_commit()))
    value["DevMode"] = .bool(settings.isDevelopment)
    value["Files"] = .array(settings.files.map { .string($0) })
    for (key, member) in Self.notActedOn.members { value[key] = Self.filled(value[key] ?? .null, from: member) }
    // Only a plugin knows what its options mean.
    value["Plugins"] = value["Plugins"]?.mappingStrings { key, text in
      let isSecret: Bool = ["password", "secret", "token", "credential"].contains { key.lowercased().contains($0) }
      return isSecret && !text.isEmpty ? "<redacted>" : text
    }
    return JSONValue.object(value).mappingStrings { URLCredentials.redacted(in: $1) }
  }

  /// Where `value` says nothing, what `defaults` say.
  private static func filled(_ value: JSONValue, from defaults: JSONValue) -> JSONValue {
    guard case .object(let wanted) = defaults else { return value == .null ? defaults : value }
    var result = value.objectValue ?? JSONObject()
    for (key, member) in wanted.members { result[key] = filled(result[key] ?? .null, from: member) }
    return .object(result)
  }

  /// Members that clients of the API read and behind which this version has nothing: as they are where it is switched off.
  private static let notActedOn: JSONObject = [
    "DisableUpdateCheck": true, "DisableAnonymousSignature": true,
    "Client": [
      "ClientMinPort": 0, "ClientMaxPort": 0, "Reserved": ["ParsedReservedPorts": .null],
    ],
    "Server": ["DataDir": "", "NumSchedulers": 1, "EnabledSchedulers": .null, "ProtocolVersion": 1],
    "Consul": [
      "Addr": "", "Auth": "", "AutoAdvertise": false, "CAFile": "", "CertFile": "", "ChecksUseAdvertise": false,
      "ClientAutoJoin": false, "ClientServiceName": "", "EnableSSL": false, "KeyFile": "", "ServerAutoJoin": false,
      "ServerServiceName": "", "Timeout": 0, "Token": "", "VerifySSL": false,
    ],
    "Vault": [
      "Addr": "", "AllowUnauthenticated": false, "ConnectionRetryIntv": 0, "Enabled": false, "Role": "",
      "TLSCaFile": "", "TLSCaPath": "", "TLSCertFile": "", "TLSKeyFile": "", "TLSServerName": "",
      "TLSSkipVerify": .null, "TaskTokenTTL": "", "Token": "",
    ],
    "Telemetry": [
      "CirconusAPIApp": "", "CirconusAPIToken": "", "CirconusAPIURL": "", "CirconusBrokerID": "",
      "CirconusBrokerSelectTag": "", "CirconusCheckDisplayName": "", "CirconusCheckForceMetricActivation": "",
      "CirconusCheckID": "", "CirconusCheckInstanceID": "", "CirconusCheckSearchTag": "",
      "CirconusCheckSubmissionURL": "", "CirconusCheckTags": "", "CirconusSubmissionInterval": "",
    ],
  ]

  var members: [AgentMember] { membership?.agentMembers ?? [] }
}
