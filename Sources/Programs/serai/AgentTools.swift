internal import Agent
internal import Codec
internal import CommandLine
internal import Drivers
internal import Model
internal import Server

/// Gives the CLI the parts of the agent that work without one running.
struct AgentTools: OfflineTools {
  func validate(_ job: Job) -> (problems: [String], warnings: [String]) {
    StandaloneChecks.validate(job, driverFindings: DriverAdmission.findings)
  }

  func inspectSnapshot(_ path: String, passphrase: [UInt8]?) throws -> SnapshotInspection {
    try SnapshotTool.inspect(path, passphrase: passphrase)
  }

  func snapshotBytes(_ path: String, from offset: UInt64, count: Int) throws -> [UInt8] {
    try SnapshotTool.bytes(of: path, from: offset, count: count)
  }

  func snapshotState(_ path: String, passphrase: [UInt8]?, where isWanted: ((any Record) -> Bool)?) throws -> JSONValue
  {
    try SnapshotTool.state(path, passphrase: passphrase, where: isWanted)
  }

  func redactSnapshot(_ path: String, passphrase: [UInt8]?) throws {
    try SnapshotTool.redact(path, passphrase: passphrase)
  }

  func logSummary(ofServer dataDirectory: String) throws -> LogSummary { try LogTool.summary(ofServer: dataDirectory) }

  func logEntries(ofServer dataDirectory: String, _ take: (JSONValue) -> Void) throws {
    try LogTool.entries(ofServer: dataDirectory, take)
  }

  func logState(ofServer dataDirectory: String, through last: Int64) throws -> JSONValue {
    try LogTool.state(ofServer: dataDirectory, through: last)
  }

  func stoppedServer(_ dataDirectory: String) async throws -> any StoppedServer {
    try await OutageRecovery(dataDirectory: dataDirectory)
  }

  func foundCluster(flags: [String: [String]]) -> Int32 { JoinCommands.found(flags) }

  func printJoinTokens(flags: [String: [String]]) -> Int32 { JoinCommands.token(flags) }

  func joinCluster(token: String, flags: [String: [String]]) -> Int32 { JoinCommands.join(token, flags) }

  func id(ofJoinToken text: String) -> String? { JoinCommands.id(ofToken: text) }
}
