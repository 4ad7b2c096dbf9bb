package import Codec
package import Model
package import State

/// What an operator or a drain asks of a move. `DryRun.begin` turns it into a `VolumeMove`.
package struct VolumeMoveRequest: Sendable {
  package enum Cause: Sendable {
    case command
    /// Moves one volume, and disregards its users.
    case force
    /// Moves only volumes that have `migrate`.
    case drain
  }

  /// Why a move cannot begin or go on.
  package enum Refusal: Error {
    case volume(String)
    /// The scheduler has found no node for this group among those that could take the volumes.
    case user(JobKey, group: String, WaitReason?)
  }

  package let id: Identifier
  package let volume: Identifier
  package let cause: Cause
  /// The only node to consider.
  package var node: Identifier?
  /// The targets of the moves that have failed, the oldest first. They are tried again only if no other node fits.
  package var avoidedNodes: [Identifier] = []
  /// What the files of each volume take.
  package var usedBytes: [Identifier: Int64] = [:]

  /// - Parameter id: of the new move.
  package init(_ id: Identifier, of volume: Identifier, by cause: Cause) {
    self.id = id
    self.volume = volume
    self.cause = cause
  }

  /// Returns the volume and those that have to move with it, so that no instance's volumes end up on two nodes.
  package func volumes(_ state: StateReader) -> [DynamicHostVolume] {
    guard let first = state.hostVolumes[volume]?.value else { return [] }
    if cause == .force { return [first] }

    var others = state.hostVolumes.map(\.value.value).filter {
      $0.nodeID == first.nodeID && $0.id != first.id && (cause == .drain ? $0.migrate : $0.isMovable)
    }
    var party = [first]

    while true {
      let users = state.users(of: party)
      let next = others.firstIndex { other in
        users.contains { !$0.requests(for: other).isEmpty && !$0.couldTakeTwin(of: other, state) }
      }
      guard let next else { return party }
      party.append(others.remove(at: next))
    }
  }

  /// Returns why a volume cannot move to any node.
  func obstacle(to volume: DynamicHostVolume, usedBy users: [VolumeUser], _ state: StateReader) -> String? {
    if let move = volume.move { return "its move to node \(move.target) is still \(move.phase.rawValue)" }
    guard node != volume.nodeID else { return "it is on that node already" }
    guard state.shown(volume).state == DynamicHostVolume.ready else { return "it is not ready" }
    guard volume.isMovable else {
      return "the plugin mkdir has not made it. Save its data for `volume import` with "
        + "`serai volume export \(commandTarget(volume.id.description, in: volume.namespace)) <file>`"
    }

    let running = users.filter { $0.allocation != nil }
    if let tied = running.first(where: {
      $0.spec.value.requiresDisks(of: $0.group) && $0.group.ephemeralDisk?.migrate != true
    }) {
      return "job \"\(tied.key.id)\" requires a disk that stays on this node. Set migrate = true in its ephemeral_disk"
    }

    let unbound = running.first { !$0.spec.value.runsOnEveryNode && $0.couldTakeTwin(of: volume, state) }
    return unbound.map {
      "job \"\($0.key.id)\" could start on another volume of that name meanwhile. Set sticky = true in its volume block"
    }
  }
}
