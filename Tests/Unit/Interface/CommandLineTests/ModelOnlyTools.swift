import Codec
import CommandLine
import Model
import TestKit

/// Validates jobs by the model's rules alone, and opens no server's files. The integration tests have the real tools.
struct ModelOnlyTools: OfflineTools {
  /// What every snapshot file contains; nil if none can be opened.
  var snapshot: [UInt8]?

  private var refusal: Failure { Failure("these tests have no server's files") }

  func validate(_ given: Job) -> (problems: [String], warnings: [String]) {
    var job = given
    job.canonicalize()
    job.fillRegistrationDefaults()
    let findings = job.findings()
    return (findings.errors.map(\.description), findings.warnings.map(\.description))
  }

  func inspectSnapshot(_ path: String, passphrase: [UInt8]?) throws -> SnapshotInspection {
    guard let snapshot else { throw refusal }
    return SnapshotInspection(
      index: 1, term: 1, size: UInt64(snapshot.count), checksum: 0, version: 1, stateIndex: 1, counts: [], members: [],
      keyRing: .unsealed)
  }

  func snapshotBytes(_ path: String, from offset: UInt64, count: Int) throws -> [UInt8] {
    guard let snapshot else { throw refusal }
    return Array(snapshot[Int(offset)..<Int(offset) + count])
  }

  func snapshotState(_ path: String, passphrase: [UInt8]?, where isWanted: ((any Record) -> Bool)?) throws -> JSONValue
  { throw refusal }
  func redactSnapshot(_ path: String, passphrase: [UInt8]?) throws { throw refusal }
  func logSummary(ofServer dataDirectory: String) throws -> LogSummary { throw refusal }
  func logEntries(ofServer dataDirectory: String, _ take: (JSONValue) -> Void) throws { throw refusal }
  func logState(ofServer dataDirectory: String, through last: Int64) throws -> JSONValue { throw refusal }
  func stoppedServer(_ dataDirectory: String) async throws -> any StoppedServer { throw refusal }
  func foundCluster(flags: [String: [String]]) -> Int32 { 1 }
  func printJoinTokens(flags: [String: [String]]) -> Int32 { 1 }
  func joinCluster(token: String, flags: [String: [String]]) -> Int32 { 1 }
  func id(ofJoinToken text: String) -> String? { nil }
}
