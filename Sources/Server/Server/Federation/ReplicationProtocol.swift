// How a region learns what differs in the authoritative one. It sends a digest of each record that it has, and gets the records
// that it lacks and the digests that are obsolete. Neither side stores anything, so a restored snapshot or a long outage
// needs no special case. Only a removal that purges jobs takes more: see `ReplicationAnswer.deletions(since:)`.

internal import Codec
internal import Model
internal import State

struct ReplicationRequest: Record {
  /// `acl.replication_token`.
  var token: String = ""
  /// Whether the asking region has ACLs on, and so copies them.
  var includesACLs: Bool = false
  var digests: [Bits64] = []
  /// Unless 0, the answer waits for a change after this index.
  var index: UInt64 = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Token", &token)
    v.field(2, "IncludesACLs", &includesACLs)
    v.field(3, "Digests", &digests)
    v.field(4, "Index", &index)
  }
}

struct ReplicationAnswer: Record {
  var missing: ReplicatedRecords = ReplicatedRecords()
  /// Empty while the answer is partial: the record that replaces an obsolete one may be still to come.
  var obsolete: [Bits64] = []
  /// Whether more records are missing than fit.
  var isPartial: Bool = false
  /// The index of the state that was compared.
  var index: UInt64 = 0
  /// That state's `restoredAt`.
  var restoredAt: UInt64 = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Missing", &missing)
    v.field(2, "Obsolete", &obsolete)
    v.field(3, "IsPartial", &isPartial)
    v.field(4, "Index", &index)
    v.field(5, "RestoredAt", &restoredAt)
  }

  /// Returns the obsolete digests whose records somebody has just deleted or changed.
  ///
  /// A record is also obsolete if the authoritative region has lost it in a restore or with its servers' data, or never had it.
  /// - Parameter previous: the last complete answer; nil if a request has failed since.
  func deletions(since previous: ReplicationAnswer?) -> Set<Bits64> {
    guard let previous, previous.restoredAt == restoredAt, previous.index <= index else { return [] }
    return Set(obsolete).subtracting(previous.obsolete)
  }
}

/// The replicated records of one state, each with its digest.
struct ReplicaContents {
  static let tables: [Table] = [
    .namespaces, .nodePools, .aclPolicies, .aclRoles, .aclTokens, .authMethods, .bindingRules, .quotas,
  ]
  /// The bytes of records in one answer and in one log entry, beyond the first record.
  static let batchBytes: Int = 256 << 10
  private static let namespaceKind: UInt64 = 1

  /// One record of any kind.
  private struct Entry {
    struct Key: Hashable {
      let kind: UInt64
      let name: String
    }

    let key: Key
    /// Of all but its indexes.
    let digest: Bits64
    let bytes: Int
    let add: (inout ReplicatedRecords) -> Void
  }

  private var entries: [Entry] = []

  init(_ state: StateReader, includingACLs: Bool) {
    var records = ReplicatedRecords()
    records.namespaces = state.namespaces.map(\.value.value)
    records.quotas = state.quotas.map(\.value.value)
    records.nodePools = state.nodePools.map(\.value.value)
    if includingACLs {
      records.policies = state.aclPolicies.map(\.value.value)
      records.roles = state.aclRoles.map(\.value.value)
      records.tokens = state.aclTokens.compactMap { $0.value.value.global ? $0.value.value : nil }
      records.authMethods = state.authMethods.map(\.value.value)
      records.bindingRules = state.bindingRules.map(\.value.value)
    }
    self.init(records)
  }

  /// What refers to a record comes after it, so that a batch never holds a token without its policies.
  private init(_ records: ReplicatedRecords) {
    func add<Item: ReplicatedRecord>(_ list: WritableKeyPath<ReplicatedRecords, [Item]>, kind: UInt64) {
      for var record in records[keyPath: list] {
        (record.createIndex, record.modifyIndex) = (0, 0)
        let bytes: [UInt8] = Binary.encode(record)
        entries.append(
          Entry(
            key: Entry.Key(kind: kind, name: record.key), digest: Bits64(XXHash64.hash(bytes, seed: kind)),
            bytes: bytes.count,
            add: { [record] in $0[keyPath: list].append(record) }))
      }
    }
    add(\.quotas, kind: 8)
    add(\.namespaces, kind: Self.namespaceKind)
    add(\.nodePools, kind: 2)
    add(\.policies, kind: 3)
    add(\.roles, kind: 4)
    add(\.tokens, kind: 5)
    add(\.authMethods, kind: 6)
    add(\.bindingRules, kind: 7)
  }

  var digests: [Bits64] { entries.map(\.digest) }

  /// In the authoritative region: what differs from a region that has `theirs`.
  func answer(to theirs: [Bits64]) -> ReplicationAnswer {
    let (known, own) = (Set(theirs), Set(digests))
    var answer = ReplicationAnswer()
    (answer.missing, answer.isPartial) = Self.batch(of: entries.filter { !known.contains($0.digest) })
    if !answer.isPartial { answer.obsolete = theirs.filter { !own.contains($0) } }
    return answer
  }

  /// In a replicating region: the entry that follows from an answer; nil if nothing can be done.
  /// - Parameters:
  ///   - previous: as for `ReplicationAnswer.deletions(since:)`.
  ///   - state: the state that these contents are of.
  func change(after answer: ReplicationAnswer, previous: ReplicationAnswer?, in state: StateReader)
    -> ReplicationChange?
  {
    let given: [Entry] = ReplicaContents(answer.missing).entries
    let (own, obsolete, replaced) = (Set(digests), Set(answer.obsolete), Set(given.map(\.key)))
    var change = ReplicationChange()
    // A newer version's record differs by fields that this one drops, and is sent again and again.
    for entry in given where !own.contains(entry.digest) { entry.add(&change.upserts) }
    change.removals =
      Self.batch(of: entries.filter { obsolete.contains($0.digest) && !replaced.contains($0.key) }).records
    change.removals.namespaces.removeAll { state.obstacle(toDeletingNamespace: $0.name) != nil }
    // A namespace takes its stopped jobs along, which no restore of the authoritative region would bring back.
    let deletions = answer.deletions(since: previous)
    let deleted = Set(entries.filter { deletions.contains($0.digest) }.map(\.key))
    change.removals.namespaces.removeAll { namespace in
      let wasDeleted = deleted.contains(Entry.Key(kind: Self.namespaceKind, name: namespace.key))
      return !wasDeleted && !state.jobs(inNamespace: namespace.name).isEmpty
    }
    change.removals.nodePools.removeAll { state.obstacle(toDeletingNodePool: $0.name) != nil }
    // A namespace that stays keeps its limits. The quota goes in the round after its last namespace.
    change.removals.quotas.removeAll { quota in state.namespaces.contains { $0.value.value.quota == quota.name } }
    return change == ReplicationChange() ? nil : change
  }

  private static func batch(of entries: [Entry]) -> (records: ReplicatedRecords, isPartial: Bool) {
    var (records, bytes) = (ReplicatedRecords(), 0)
    for entry in entries {
      guard bytes < batchBytes else { return (records, true) }
      entry.add(&records)
      bytes += entry.bytes
    }
    return (records, false)
  }
}
