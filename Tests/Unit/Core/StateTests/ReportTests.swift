import Codec
import Model
import Testing

@testable import State

/// The order of reports, and the causes that they bring.
@Suite struct ReportTests {
  private var cluster: Cluster = .init()
  private var stored: StoredAllocation? { cluster.state.reader.allocation(identifier(100))?.value }

  init() throws {
    try cluster.addNodes(1...1)
    try cluster.register(makeJob("web"))
    try cluster.place("web", 100...100, node: 1)
  }

  private func report(
    _ sequence: UInt64, _ text: String = "", _ status: AllocationClientStatus = .running, _ cause: EndCause? = nil
  ) -> LogEntry {
    var update: AllocationStatusChange = .init()
    update.id = identifier(100)
    update.sequence = sequence
    update.clientStatus = status
    update.clientDescription = text
    update.endCause = cause
    update.condition = AllocationCondition()

    var payload: AllocationClientUpdates = .init()
    payload.updates = [update]
    return .allocationClientUpdates(payload)
  }

  private func stop(_ reason: StopReason) -> LogEntry {
    var change: AllocationChange = .init()
    change.id = identifier(100)
    change.desiredStatus = .stop
    change.desiredDescription = reason.text
    change.stopReason = reason

    var plan: PlanResult = .init()
    plan.changes = [change]
    return .planResult(plan)
  }

  @Test mutating func aLateReportIsIgnoredEvenIfTheNewerOneChangedNothing() throws {
    try cluster.apply(report(1, "up"))
    let modified: UInt64 = cluster.index
    try cluster.apply(report(3, "up"))
    cluster.state = try roundTrip(cluster.state, pieces: 1_000)
    try cluster.apply(report(2, "down"))
    #expect(stored?.clientDescription == "up" && stored?.modifyIndex == modified)

    try cluster.apply(report(4, "down"))
    #expect(stored?.clientDescription == "down")

    try cluster.apply(report(0, "without a number"))
    #expect(stored?.clientDescription == "without a number" && stored?.reportSequence == 4)
  }

  @Test mutating func nothingUndoesASuccess() throws {
    try cluster.apply(stop(.drainDeadline))
    #expect(stored?.endCause == nil)

    try cluster.apply(report(1, "", .complete, .succeeded))
    cluster.state = try roundTrip(cluster.state, pieces: 1_000)
    try cluster.apply(report(2, "", .complete, .stopped))
    try cluster.apply(report(3, "", .failed, .failed))
    #expect(stored?.hasSucceeded == true)
  }

  @Test(arguments: [false, true]) mutating func aStopHasItsCauseWithOrWithoutCodes(hasCodes: Bool) throws {
    guard case .planResult(var plan) = stop(.drainDeadline) else { throw StateError.malformed("no plan") }
    if !hasCodes { plan.changes[0].stopReason = nil }

    try cluster.apply(.planResult(plan))
    try cluster.apply(report(0, "All tasks have completed", .complete, hasCodes ? .stopped : nil))
    #expect(stored?.endCause == .drained)
    #expect(cluster.state.reader.logFormat == (hasCodes ? 5 : 4), "converting a record does not raise the format")
  }

  @Test(arguments: [
    ("All tasks have completed", AllocationClientStatus.complete, EndCause.succeeded),
    ("allocation exceeded max_run_duration", .complete, .timedOut), ("Failed tasks", .failed, .failed),
    ("Failed to prepare", .failed, .preparationFailed), ("Stopped before its work was done", .lost, .interrupted),
  ]) mutating func releasedSentencesKeepTheirMeaning(text: String, status: AllocationClientStatus, cause: EndCause)
    throws
  {
    try cluster.apply(report(0, text, status))
    #expect(stored?.endCause == cause)
  }

  @Test mutating func theSentencesOfASnapshotAreConverted() throws {
    var allocation = try #require(stored)
    allocation.clientStatus = .complete
    allocation.clientDescription = "allocation exceeded max_run_duration"
    allocation.desiredStatus = .stop
    allocation.desiredDescription = "count of the group was reduced"
    cluster.state.reader.allocations.set(allocation.id, Shared(allocation))

    var deployment = Deployment()
    deployment.id = identifier(7)
    deployment.status = .failed
    deployment.statusDescription = "Failed due to progress deadline - rolling back to job version 12"
    cluster.state.reader.deployments.set(deployment.id, Shared(deployment))

    var encoder = StateEncoder(cluster.state.reader)
    var decoder = StateDecoder()
    while let piece = encoder.next() { try decoder.add(piece) }
    cluster.state = try decoder.finish()

    let converted = cluster.state.reader.deployment(deployment.id)?.value
    #expect(stored?.endCause == .timedOut && stored?.stopReason == .countReduced)
    #expect(converted?.endCause == .timedOut && converted?.rollbackTarget == 12)
  }

  @Test func aDeploymentWithACodeIsNotConverted() {
    var deployment = Deployment()
    deployment.status = .failed
    deployment.statusDescription = "Failed due to progress deadline - rolling back to job version 12"
    deployment.failureCause = .preparationFailed

    deployment.convertSentences()
    #expect(deployment.hasFailedToPrepare && !deployment.wasRolledBack)
  }
}
