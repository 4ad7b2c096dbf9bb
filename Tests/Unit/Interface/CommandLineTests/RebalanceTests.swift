import Codec
import Model
import Testing

@testable import CommandLine

@Suite struct RebalanceTests {
  @Test func aMoveIsFollowedAlsoWhenItsOldAllocationIsCollected() {
    var old = AllocationListStub()
    old.id = Identifier(high: 1, low: 1)
    var new = AllocationListStub()
    new.id = Identifier(high: 2, low: 2)
    new.previousAllocation = old.id
    var move = RebalanceResponse.Move()
    move.allocationID = old.id
    #expect(move.outcome(among: [old]) == .givenUp)

    old.desiredTransition.migrate = true
    #expect(move.outcome(among: [old, new]) == nil)
    #expect(move.outcome(among: [new]) == nil)

    new.deploymentStatus = AllocDeploymentStatus()
    new.deploymentStatus?.healthy = true
    #expect(move.outcome(among: [new]) == .moved)
    #expect(move.outcome(among: []) == .failed)

    // The old allocation's node is disconnected, before or after the stop.
    old.clientStatus = .unknown
    #expect(move.outcome(among: [old]) == .givenUp)
    #expect(move.outcome(among: [old, new]) == .moved)
    old.clientStatus = .running
    #expect(move.outcome(among: [old, new]) == nil)
    old.desiredStatus = .stop
    #expect(move.outcome(among: [old, new]) == .moved)
  }
}
