public import Codec
import Model

/// The size of what users store, other than jobs and variables. It bounds every field of such a record, also one that is added later.
///
/// Only a leader asks, before it proposes an entry. `apply` accepts any size, so records from before this limit stay readable.
public enum RecordLimit {
  /// The most bytes of one record, with all its fields, in the binary format.
  public static let bytes: Int = 1 << 20

  /// Why a record must not be stored; nil if it may.
  /// - Parameter kind: what users call it.
  public static func refusal(of record: some Record, kind: String) -> String? {
    let size: Int = Binary.encode(record).count
    guard size > bytes else { return nil }

    var copy = record
    var largest = LargestField()
    copy.visit(&largest)
    return
      "the \(kind) has \(size) bytes, but the limit is \(bytes) for all its fields together: shorten \(largest.name)"
  }

  private struct LargestField: FieldVisitor {
    var name: String = ""
    var bytes: Int = 0

    mutating func field<T: FieldValue>(_ tag: Int, _ name: StaticString, _ value: inout T, _ options: FieldOptions) {
      var writer = BinaryWriter()
      writer.field(tag, name, &value, options)
      guard writer.bytes.count > bytes else { return }
      self.name = name.description
      bytes = writer.bytes.count
    }
  }
}

extension LogEntry {
  /// Why `RecordLimit` refuses what a user asks to store; nil if it does not. The reports of nodes and the servers' own decisions are
  /// never refused: they have the log's limit.
  public var oversizedRecord: String? {
    func check(_ record: (some Record)?, _ kind: String) -> String? {
      record.flatMap { RecordLimit.refusal(of: $0, kind: kind) }
    }

    switch self {
    case .childJobLaunch(let payload): return check(payload, "dispatch")
    case .jobScaling(let payload): return check(payload.event, "scaling event")
    case .jobVersionTagging(let payload): return check(payload.tag, "tag")
    case .clusterScaling(let payload): return check(payload.event, "scaling event")
    case .namespaceUpsert(let payload): return payload.namespaces.compactMap { check($0, "namespace") }.first
    case .nodePoolUpsert(let payload): return payload.pools.compactMap { check($0, "node pool") }.first
    case .quotaChange(let payload): return check(payload.quota, "quota")
    case .authMethodUpsert(let payload): return check(payload.method, "auth method")
    case .bindingRuleUpsert(let payload): return check(payload.rule, "binding rule")
    case .intentionChange(let payload) where !payload.isDeletion: return check(payload.intention, "intention")
    case .hostVolumeChange(let payload): return check(payload.volume, "volume")
    case .csiVolumeUpsert(let payload): return check(payload.stored, "volume")
    case .schedulerConfiguration(let payload): return check(payload.configuration, "scheduler's configuration")
    case .autopilotConfiguration(let payload): return check(payload, "autopilot's configuration")

    case .aclChange(let payload):
      return check(payload.policy, "policy") ?? check(payload.role, "role") ?? check(payload.token, "token")

    case .nodeDrainUpdate(var payload):
      // There is one for each job on the node.
      payload.evaluations = []
      return check(payload, "drain")

    default: return nil
    }
  }
}
