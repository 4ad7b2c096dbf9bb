internal import Codec
internal import Lifecycle
package import Model
package import Storage

extension AllocationRunner.Stored {
  /// What the servers remember of an allocation whose record this client has lost; nil if none of its tasks has started.
  init?(reportedOf allocation: Allocation) {
    guard allocation.taskStates.values.contains(where: { !$0.startedAt.isZero }) else { return nil }
    self.init(tasks: allocation.taskStates.mapValues(TaskLocalState.init(reported:)), states: allocation.taskStates)
  }
}

/// Reads the allocations that an earlier agent stored.
package enum StoredAllocations {
  package static func load(_ store: ClientStore, jobs: StoredJobs) async throws -> [(
    Allocation, AllocationRunner.Stored
  )] {
    let locals = try await store.records(.allocationState)
    let tasks = try await store.records(.taskLocalState)
    let states = try await store.records(.taskState)
    var stored: [String: AllocationRunner.Stored] = [:]
    for record in locals {
      stored[record.key, default: .init()].local = try Binary.decode(AllocationLocalState.self, from: record.bytes)
    }
    for record in tasks {
      guard let (id, task) = split(record.key) else { continue }
      stored[id, default: .init()].tasks[task] = try Binary.decode(TaskLocalState.self, from: record.bytes)
    }
    for record in states {
      guard let (id, task) = split(record.key) else { continue }
      stored[id, default: .init()].states[task] = try Binary.decode(TaskState.self, from: record.bytes)
    }
    return try await jobs.load(from: store).map { ($0, stored[$0.id.description] ?? .init()) }
  }

  private static func split(_ key: String) -> (String, String)? {
    guard let slash = key.utf8.firstIndex(of: UInt8(ascii: "/")) else { return nil }
    return (
      String(decoding: key.utf8[..<slash], as: UTF8.self),
      String(decoding: key.utf8[slash...].dropFirst(), as: UTF8.self)
    )
  }
}
