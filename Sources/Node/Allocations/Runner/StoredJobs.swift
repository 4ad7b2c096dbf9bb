internal import Codec
internal import Locks
package import Model
package import Storage

/// Writes allocations to the client's database with each job version stored once, for as long as an allocation uses it.
package final class StoredJobs: Sendable {
  private struct Entry {
    var job: Job
    var users: Set<Identifier> = []
    /// False after a failed write: the next allocation that is saved brings the job again.
    var isWritten: Bool
  }

  private struct Table {
    /// By the key in the database.
    var entries: [String: Entry] = [:]
    var keysByJobID: [String: [String]] = [:]
    var keysByAllocation: [Identifier: String] = [:]

    mutating func insert(_ job: Job, key: String, isWritten: Bool) {
      entries[key] = Entry(job: job, isWritten: isWritten)
      keysByJobID[job.id, default: []].append(key)
    }

    /// Versions are told apart by content, as their numbers recur after a purge or a restored snapshot.
    mutating func key(for job: Job) -> String {
      for key in keysByJobID[job.id] ?? [] {
        guard let known = entries[key]?.job, known.jobModifyIndex == job.jobModifyIndex, known == job else { continue }
        // The next comparison is quick if both share their storage.
        entries[key]?.job = job
        return key
      }
      var generator = SystemRandomNumberGenerator()
      let key: String = Identifier(using: &generator).description
      insert(job, key: key, isWritten: false)
      return key
    }

    /// Makes `key` the allocation's job and returns the deletion of the one before, if nothing else uses that.
    mutating func assign(_ key: String?, to allocation: Identifier) -> [ClientChange] {
      let old: String? = keysByAllocation[allocation]
      keysByAllocation[allocation] = key
      if let key { entries[key]?.users.insert(allocation) }
      guard let old, old != key else { return [] }
      entries[old]?.users.remove(allocation)
      guard let entry = entries[old], entry.users.isEmpty else { return [] }
      entries[old] = nil
      keysByJobID[entry.job.id]?.removeAll { $0 == old }
      if keysByJobID[entry.job.id]?.isEmpty == true { keysByJobID[entry.job.id] = nil }
      return [.delete(.jobs, key: old)]
    }
  }

  private let table: Mutex<Table> = Mutex(Table())
  /// Held while changes are decided and queued, so that they reach the database in the order of the decisions.
  private let order: Mutex<Void> = Mutex(())

  /// Reads all allocations, each with its job, and deletes jobs that none uses. A record may carry its job itself.
  package func load(from store: ClientStore) async throws -> [Allocation] {
    var keys: [String: String] = [:]
    for record in try await store.records(.allocationJobs) {
      keys[record.key] = String(decoding: record.bytes, as: UTF8.self)
    }
    var jobs: [String: Job] = [:]
    for record in try await store.records(.jobs) { jobs[record.key] = try Binary.decode(Job.self, from: record.bytes) }
    var loaded = Table()
    var allocations: [Allocation] = []
    for record in try await store.records(.allocations) {
      var allocation: Allocation = try Binary.decode(Allocation.self, from: record.bytes)
      if allocation.job == nil, let key = keys[record.key], let job = jobs[key] {
        allocation.job = job
        if loaded.entries[key] == nil { loaded.insert(job, key: key, isWritten: true) }
        _ = loaded.assign(key, to: allocation.id)
      }
      allocations.append(allocation)
    }
    let unused: [ClientChange] = jobs.keys.filter { loaded.entries[$0] == nil }.map { .delete(.jobs, key: $0) }
    // On a full disk they stay until the next start.
    if !unused.isEmpty { try? await store.write(unused) }
    table.withLock { [loaded] in $0 = loaded }
    return allocations
  }

  /// Queues the write of an allocation, and of its job unless that is stored already.
  func save(
    _ allocation: Allocation, to store: ClientStore,
    completion: @escaping @Sendable (Result<Void, StorageError>) -> Void
  ) {
    var record: Allocation = allocation
    record.job = nil
    let id: String = allocation.id.description
    var changes: [ClientChange] = [.put(.allocations, key: id, Binary.encode(record))]
    guard let job = allocation.job else { return store.writeInBackground(changes, completion: completion) }
    order.withLock { _ in
      let (key, isNew, deletions) = table.withLock { table -> (String, Bool, [ClientChange]) in
        let key: String = table.key(for: job)
        let isNew: Bool = table.entries[key]?.isWritten == false
        table.entries[key]?.isWritten = true
        return (key, isNew, table.assign(key, to: allocation.id))
      }
      if isNew { changes.append(.put(.jobs, key: key, Binary.encode(job))) }
      changes.append(.put(.allocationJobs, key: id, Array(key.utf8)))
      store.writeInBackground(changes + deletions) { [self] result in
        if case .failure = result { table.withLock { $0.entries[key]?.isWritten = false } }
        completion(result)
      }
    }
  }

  /// Deletes all records of an allocation, and its job if no other uses it.
  func forget(_ allocation: Identifier, in store: ClientStore) async throws(StorageError) {
    try await store.forget(allocation: allocation.description)
    let deletions: [ClientChange] = table.withLock { $0.assign(nil, to: allocation) }
    // Also without deletions: its sync is that of both.
    try await store.write(deletions)
  }
}
