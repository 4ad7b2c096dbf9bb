internal import Codec
internal import Model

/// One row of a sweep. It is known by its values, so the file may be sorted, extended or saved in another format between
/// two runs of the command.
struct SweepRow: Sendable {
  /// A job that was dispatched for a row.
  struct Launch: Sendable {
    let jobID: String
    let key: String
    /// From 1; each retry has the next.
    let number: Int
    let hasEnded: Bool
  }

  let line: Int
  let meta: [String: String]
  /// A digest of all that makes it this row.
  let key: String

  private static let idPrefix: String = "sweep-"

  /// - Parameter common: what the rows share and what makes another sweep if it differs, such as the payload.
  static func identify(_ rows: [SweepFile.Row], common: [UInt8]) -> [SweepRow] {
    let seed: UInt64 = XXHash64.hash(common)
    var occurrences: [[String: String]: Int] = [:]

    return rows.map { row in
      // Equal rows are repetitions, and each of them runs.
      occurrences[row.meta, default: 0] += 1
      let pairs: [String] = row.meta.keys.sorted().flatMap { [$0, row.meta[$0] ?? ""] }
      let text: String = (pairs + [String(occurrences[row.meta] ?? 0)]).joined(separator: "\0")
      return SweepRow(
        line: row.line, meta: row.meta, key: String(XXHash64.hash(Array(text.utf8), seed: seed), radix: 16))
    }
  }

  /// The servers launch one job for each token, however often it is asked for.
  func idempotencyToken(launch number: Int) -> String { Sweep.token(ofRow: key, launch: number) }

  /// Lists of jobs show no tokens, so the job's ID says the same.
  func idPrefixTemplate(launch number: Int) -> String { "\(Self.idPrefix)\(key)-\(number)" }

  /// How the IDs of all such jobs begin.
  static func jobPrefix(of parent: String) -> String { "\(parent)/dispatch-\(idPrefix)" }

  /// The last launch of each row, by its key.
  static func lastLaunches(among jobs: [JobListStub], of parent: String) -> [String: Launch] {
    let prefix: String = jobPrefix(of: parent)
    var launches: [String: Launch] = [:]

    for job in jobs where job.parentID == parent && job.id.hasPrefix(prefix) {
      let parts: [Substring] = job.id.dropFirst(prefix.count).split(separator: "-")
      guard parts.count > 1, let number = Int32(parts[1]).map(Int.init) else { continue }

      let key: String = String(parts[0])
      guard number > launches[key]?.number ?? 0 else { continue }
      launches[key] = Launch(jobID: job.id, key: key, number: number, hasEnded: job.status == JobStatus.dead.rawValue)
    }
    return launches
  }
}
