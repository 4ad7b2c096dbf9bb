internal import Codec
internal import Isolation
internal import Linux
internal import Locks
internal import Workload

/// The ranges of host ids of this node's allocations, each kept in the state of the allocation that has it.
final class UserIDRanges: Sendable {
  private let pool: Mutex<IDRangePool>
  /// All ids that tasks with ids of their own may have on the host.
  let all: [Range<UInt64>]

  /// - Parameter option: `<first id>:<number of ranges>` of the option `userns.pool`; nil for the default.
  /// - Throws: `.invalid` naming the option.
  init(_ option: String?) throws(ClientError) {
    var made: IDRangePool
    do throws(SandboxError) { made = try Self.pool(option) } catch {
      throw ClientError(.invalid, "client option userns.pool: \(error.problem) (\"\(error.value)\")")
    }
    func text(_ path: String) -> String { (try? Files.readText(path)) ?? "" }
    made.foreignIDs = IDRangePool.subordinateIDs(in: text("/etc/subuid") + "\n" + text("/etc/subgid"))
    // An operator who names a pool allows no other ids. An agent in a container may not have the upper half.
    let maps: [[UserNamespace.Extent]] = ["uid_map", "gid_map"].map { .init(map: text("/proc/self/" + $0)) }
    if option == nil, maps.allSatisfy({ $0.contains { $0.id == 0 && $0.count == .max } }) {
      made.highIDs = IDRangePool.upperHalf
    }
    all = [made.ids, made.highIDs]
    pool = Mutex(made)
  }

  private static func pool(_ option: String?) throws(SandboxError) -> IDRangePool {
    guard let option else { return try IDRangePool() }
    let parts = option.split(separator: ":").map { trimmed($0) }
    guard parts.count == 2, let first = UInt32(parts[0]), let count = Int(parts[1]) else {
      throw SandboxError("userns.pool", option, "must be <first id>:<number of ranges>, such as 1879048192:4094")
    }
    return try IDRangePool(firstID: first, count: count)
  }

  /// The range of an allocation: the one it has, else a free one; nil when there is none.
  func range(for allocation: String) -> UserNamespace? { pool.withLock { $0.range(for: allocation) } }

  /// Nil if the allocation has none yet.
  func range(heldBy allocation: String) -> UserNamespace? { pool.withLock { $0.taken[allocation] } }

  /// Takes the ids back that an allocation had under an earlier agent, whatever pool that one had.
  func restore(_ range: UserNamespace, for allocation: String) { pool.withLock { $0.taken[allocation] = range } }

  /// The allocation is gone.
  func release(_ allocation: String) { pool.withLock { $0.release(allocation) } }
}
