import Codec
import Model
import State

/// A job's standbys during one evaluation, by the allocation that each is to replace.
struct StandbyList {
  /// Those that no replacement has asked for yet. What is left at the end is cancelled.
  var unclaimed: [Identifier: Shared<StoredAllocation>] = [:]
  /// Those on the target of a volume's move. No other replacement can use them.
  var aheadOfVolumes: [Shared<StoredAllocation>] = []
  /// Those that have ended.
  var ended: [Identifier: [Shared<StoredAllocation>]] = [:]
  /// Whether one of a deployment is still downloading.
  var isFetching: Bool = false
  /// Failed ones, and when the next is tried.
  var retries: [(allocation: Shared<StoredAllocation>, due: Timestamp)] = []
  /// Whether the plan leaves a replacement in preparation.
  var isPreparing: Bool = false
  var hasReleased: Bool = false

  func failures(before old: Identifier) -> [Shared<StoredAllocation>] {
    (ended[old] ?? []).filter { $0.value.clientStatus == .failed }
  }
}

extension SchedulingRun {
  /// Lists the job's standbys, and stops those that can never begin.
  /// - Returns: its other allocations.
  mutating func listStandbys() -> [Shared<StoredAllocation>] {
    let all: [Shared<StoredAllocation>] = allocationsInScope
    notePresent(all)
    guard all.contains(where: \.value.isStandby) else { return all }

    for record in all where record.value.isStandby {
      let standby: StoredAllocation = record.value

      if !standby.isServerTerminal, state.isAheadOfVolumes(standby) {
        standbys.aheadOfVolumes.append(record)
      } else if standby.isTerminal {
        standbys.ended[standby.previousAllocation, default: []].append(record)
        if standby.clientStatus == .failed, !standby.isServerTerminal {
          stop(record, .standbyFailed)
          // The other standbys of its step wait for the next try.
          if !standby.deploymentID.isNone { standbys.isFetching = true }
        }
      } else if canBegin(standby), standbys.unclaimed[standby.previousAllocation] == nil {
        standbys.unclaimed[standby.previousAllocation] = record
        if !standby.deploymentID.isNone, standby.condition.preparation == .fetching { standbys.isFetching = true }
      } else {
        standbys.ended[standby.previousAllocation, default: []].append(record)
        cancel(record)
      }
    }
    return all.filter { !$0.value.isStandby }
  }

  func canBegin(_ standby: StoredAllocation) -> Bool {
    guard case .available = condition(of: standby.nodeID), standby.desiredTransition.migrate != true,
      standby.job.value.createIndex == job?.value.createIndex
    else { return false }

    // Once the predecessor has let go of the capacity that they share, somebody else may have got it.
    return !standby.sharesRoom || state.allocation(standby.previousAllocation)?.value.isTerminal == false
  }

  mutating func cancelUnclaimedStandbys(where isMeant: (StoredAllocation) -> Bool = { _ in true }) {
    for (previous, standby) in standbys.unclaimed.sorted(by: { $0.key < $1.key }) where isMeant(standby.value) {
      standbys.unclaimed[previous] = nil
      cancel(standby)
    }
  }

  mutating func cancel(_ standby: Shared<StoredAllocation>) {
    stop(standby, unlessLost: .standbyCancelled)
    use.cancel(standby.value)
  }
}
