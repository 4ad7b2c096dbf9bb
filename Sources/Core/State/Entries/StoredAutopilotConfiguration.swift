import Codec
internal import Model

/// `AutopilotConfiguration` as it stands in the log and in snapshots.
///
/// The binary format leaves out what is zero, and whoever reads it begins with a record's initial values: for a record whose
/// defaults are not zero, a switch that was turned off would come back on. Here everything begins at zero. Tags are those of
/// the configuration itself.
struct StoredAutopilotConfiguration: Record {
  var cleanupDeadServers = false
  var lastContactThreshold = ""
  var maxTrailingLogs: UInt64 = 0
  var minQuorum = 0
  var serverStabilizationTime = ""
  var createIndex: UInt64 = 0
  var modifyIndex: UInt64 = 0

  init() {}

  init(_ configuration: AutopilotConfiguration) {
    cleanupDeadServers = configuration.cleanupDeadServers
    lastContactThreshold = configuration.lastContactThreshold
    maxTrailingLogs = configuration.maxTrailingLogs
    minQuorum = configuration.minQuorum
    serverStabilizationTime = configuration.serverStabilizationTime
    createIndex = configuration.createIndex
    modifyIndex = configuration.modifyIndex
  }

  var configuration: AutopilotConfiguration {
    var configuration = AutopilotConfiguration()
    configuration.cleanupDeadServers = cleanupDeadServers
    configuration.lastContactThreshold = lastContactThreshold
    configuration.maxTrailingLogs = maxTrailingLogs
    configuration.minQuorum = minQuorum
    configuration.serverStabilizationTime = serverStabilizationTime
    configuration.createIndex = createIndex
    configuration.modifyIndex = modifyIndex
    return configuration
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CleanupDeadServers", &cleanupDeadServers)
    v.field(2, "LastContactThreshold", &lastContactThreshold)
    v.field(3, "MaxTrailingLogs", &maxTrailingLogs)
    v.field(4, "MinQuorum", &minQuorum)
    v.field(5, "ServerStabilizationTime", &serverStabilizationTime)
    v.field(6, "CreateIndex", &createIndex)
    v.field(7, "ModifyIndex", &modifyIndex)
  }
}
