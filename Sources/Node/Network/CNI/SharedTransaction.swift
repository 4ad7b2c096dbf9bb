internal import CNIPlugins
internal import Locks
internal import Net

/// Lets the attachments that wait for the firewall share one `iptables-restore`.
///
/// Each announces its rules before it takes the firewall's lock, and commits under that lock. The first to get it applies the rules
/// of all. If that fails, the others are still waiting, and try in their turn.
final class SharedTransaction: Sendable {
  typealias Rules = [IPAddress.Family: RuleSet]

  private let waiting: Mutex<[String: Rules]> = .init([:])

  func announce(_ rules: Rules, of id: String) { waiting.withLock { $0[id] = rules } }

  /// Returns whether the rules of `id` have been applied, now or with another's.
  func commit(_ id: String, apply: (IPAddress.Family, RuleSet) throws -> Bool) rethrows -> Bool {
    let all: [String: Rules] = waiting.withLock { $0 }
    guard all[id] != nil else { return true }
    defer { waiting.withLock { $0[id] = nil } }

    var merged: Rules = [:]
    for (family, set) in all.values.joined() { merged[family, default: RuleSet()].merge(set) }

    for family in IPAddress.Family.allCases {
      if let set = merged[family], try !apply(family, set) { return false }
    }

    waiting.withLock { for other in all.keys { $0[other] = nil } }
    return true
  }
}
