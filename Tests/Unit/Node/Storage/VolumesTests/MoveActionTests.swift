import Codec
import Model
import Testing

@testable import Volumes

/// Two nodes get the calls of a move in every order that replaced leaders could cause.
@Suite struct MoveActionTests {
  private struct World: Hashable {
    /// The phases that have been committed, the current one last.
    var phases: [HostVolumeMove.Phase] = [.copying]
    /// The `state` of the source's record and the target's.
    var states: [String?] = ["ready", nil]
    var knowsMove: [Bool] = [false, false]
    /// How many nodes have answered in the current phase.
    var answers: Int = 0

    var order: [Int] { phases.last == .finishing ? [1, 0] : [0, 1] }

    /// Nil if the node refuses.
    func calling(_ node: Int, in phase: HostVolumeMove.Phase) -> World? {
      var move = HostVolumeMove()
      move.id = Identifier(high: 1, low: 9)
      move.source = Identifier(high: 1, low: 0)
      move.target = Identifier(high: 1, low: 1)
      move.phase = phase
      let stored: DynamicHostVolume? = states[node].map { state in
        var volume = DynamicHostVolume()
        volume.state = state
        volume.move = knowsMove[node] ? move : nil
        return volume
      }

      var next = self
      switch MoveAction(move, on: Identifier(high: 1, low: UInt64(node)), stored: stored) {
      case .refuse: return nil
      case .nothing: return self
      case .copy(let isFinal): next.states[node] = isFinal && states[0] == "withdrawn" ? "whole" : "partial"
      case .withdraw: next.states[node] = "withdrawn"
      case .offer: next.states[node] = "ready"
      case .delete: next.states[node] = nil
      }
      next.knowsMove[node] = true
      return next
    }

    func entering(_ phase: HostVolumeMove.Phase) -> World {
      World(phases: phases + [phase], states: states, knowsMove: knowsMove)
    }
  }

  @Test func lateAndRepeatedCallsLeaveOneCopyInUse() throws {
    var waiting = [World()]
    var seen: Set<World> = []
    var ends: Set<HostVolumeMove.Phase> = []

    while let world = waiting.popLast() {
      guard seen.insert(world).inserted, let phase = world.phases.last else { continue }
      let owner = phase == .finishing ? 1 : 0
      try #require(["ready", "withdrawn", "whole"].contains(world.states[owner]), "\(world)")
      try #require(world.states[1 - owner] != "ready", "\(world)")

      for earlier in world.phases.dropLast() { waiting += [0, 1].compactMap { world.calling($0, in: earlier) } }
      for node in world.order.prefix(world.answers) { waiting.append(try #require(world.calling(node, in: phase))) }
      if phase.isReversible { waiting.append(world.entering(.undoing)) }

      if world.answers < 2 {
        var next = try #require(world.calling(world.order[world.answers], in: phase), "\(world)")
        next.answers += 1
        waiting.append(next)
      } else if phase.isReversible {
        waiting.append(world.entering(phase == .copying ? .switching : .finishing))
      } else {
        #expect(world.states[owner] == "ready", "\(world)")
        ends.insert(phase)
      }
    }
    #expect(ends == [.finishing, .undoing])
  }
}
