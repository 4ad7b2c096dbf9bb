import Codec
import Model
import State

/// An instance while it is reconciled: its record, with the allocations that it names.
struct Member {
  /// Its lists of allocations are out of date. `stored` has them.
  var record: Instance
  var holder: Copy?
  var successor: Copy?
  var away: [Copy] = []
  var leaving: [Copy] = []
  /// Always `open` unless the job runs on every node.
  var fit: NodeFit = .open
  /// An update in place has been found not to fit.
  var needsNewAllocation: Bool = false
  /// The plan in the making has answered the holder about its templates.
  var hasOrder: Bool = false

  var place: Instance.Place { record.place }
  var copies: [Copy] { [holder, successor].compactMap(\.self) + away + leaving }
  var liveHolder: Copy? { holder?.isLive == true ? holder : nil }
  var mayServe: Bool { liveHolder?.mayServe == true }
  var isOnTrial: Bool { record.ticket?.phase == .trial }
  /// The servers have taken it down, and what followed has failed.
  var isBroken: Bool { record.standing == .owed && liveHolder?.isDown != false }
  var hasNewCopy: Bool { holder?.isNew == true || successor?.isNew == true }

  var stored: Instance {
    var stored = record
    stored.holder = holder?.id ?? .none
    stored.successor = successor?.id ?? .none
    stored.away = away.map(\.id)
    stored.leaving = leaving.map(\.id)
    return stored
  }
}
