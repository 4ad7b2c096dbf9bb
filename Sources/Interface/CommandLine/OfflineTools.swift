public import Codec
public import Model

/// What a few commands do without an agent, with the code of the server and the drivers.
///
/// The program hands it in, so that the CLI and its tests are compiled without those modules.
public protocol OfflineTools: Sendable {
  /// What is wrong with a job in any cluster.
  func validate(_ job: Job) -> (problems: [String], warnings: [String])

  /// Reads a snapshot file from end to end, with all its checksums.
  func inspectSnapshot(_ path: String, passphrase: [UInt8]?) throws -> SnapshotInspection
  /// A part of a snapshot file, as the servers restore it.
  func snapshotBytes(_ path: String, from offset: UInt64, count: Int) throws -> [UInt8]
  /// The records of a snapshot file, without secrets: all, or those that `isWanted` selects.
  func snapshotState(_ path: String, passphrase: [UInt8]?, where isWanted: ((any Record) -> Bool)?) throws -> JSONValue
  /// Removes the secrets from a snapshot file.
  func redactSnapshot(_ path: String, passphrase: [UInt8]?) throws

  /// How far a stopped server's log goes.
  func logSummary(ofServer dataDirectory: String) throws -> LogSummary
  /// Passes each entry of a stopped server's log to `take`, in order.
  func logEntries(ofServer dataDirectory: String, _ take: (JSONValue) -> Void) throws
  /// A stopped server's state after entry `last`, which counts back from the end if it is zero or less.
  func logState(ofServer dataDirectory: String, through last: Int64) throws -> JSONValue
  /// Opens a stopped server for a recovery.
  func stoppedServer(_ dataDirectory: String) async throws -> any StoppedServer

  /// Carries out `setup found`, and returns the exit status.
  func foundCluster(flags: [String: [String]]) -> Int32

  /// Carries out `setup token`, and returns the exit status.
  func printJoinTokens(flags: [String: [String]]) -> Int32

  /// Carries out `setup join`, and returns the exit status.
  func joinCluster(token: String, flags: [String: [String]]) -> Int32

  /// The ID of a join token; nil if the text is no whole token.
  func id(ofJoinToken text: String) -> String?
}
