internal import Codec
internal import Model

/// The `state` of a node's record for a copy that it does not offer to tasks. Only such a copy is deleted by a move.
enum MovingCopy: String {
  /// On the target, and not current.
  case partial
  /// On the target, durable and equal to the withdrawn one.
  case whole
  /// On the source.
  case withdrawn
}

/// What a node does for a phase of a move. Calls can be repeated, or come late from an earlier leader, so the node's own record
/// decides what is safe. Pure.
enum MoveAction: Equatable {
  case nothing
  case copy(isFinal: Bool)
  case withdraw
  case offer
  case delete
  case refuse(String)

  init(_ move: HostVolumeMove, on node: Identifier, stored: DynamicHostVolume?) {
    let copy: MovingCopy? = stored.flatMap { MovingCopy(rawValue: $0.state) }
    let isOffered: Bool = stored != nil && copy == nil
    let isSameMove: Bool = stored?.move?.id == move.id
    let own: MovingCopy? = isSameMove ? copy : nil

    switch (move.phase, node == move.target) {
    case (.copying, true), (.waiting, true), (.switching, true):
      if stored == nil || copy == .partial {
        self = .copy(isFinal: move.phase == .switching)
      } else {
        let reason = "it has another copy of the volume, at \(stored?.hostPath ?? ""): remove that if it is old"
        self = own == .whole ? .nothing : .refuse(reason)
      }

    case (.finishing, true):
      let isDone: Bool = isOffered && isSameMove
      self = own == .whole ? .offer : isDone ? .nothing : .refuse("it has no whole copy of the volume")

    case (.undoing, true): self = own == .partial || own == .whole ? .delete : .nothing

    case (.copying, false), (.waiting, false): self = isOffered ? .nothing : .refuse("it does not offer the volume")

    // An offered copy carries the id of this move once that has been undone.
    case (.switching, false):
      self = own == .withdrawn || isOffered && !isSameMove ? .withdraw : .refuse("it has no copy for this move")

    case (.finishing, false): self = own == .withdrawn ? .delete : .nothing
    case (.undoing, false): self = own == .withdrawn || isOffered ? .offer : .nothing
    }
  }
}
