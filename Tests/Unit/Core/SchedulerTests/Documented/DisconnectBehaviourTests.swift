import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `disconnect` block, and what it has superseded, as their page of the job specification describes them: what becomes
/// of an allocation whose node is not heard of. How two that run are reconciled is in DisconnectScenarioTests.
@Suite struct DisconnectBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let block: String
    /// Seconds since the node was found to be silent.
    let after: Int64
    let status: AllocationClientStatus
    let isReplaced: Bool
    init(_ sentence: String, _ block: String, after: Int64 = 0, _ status: AllocationClientStatus, isReplaced: Bool) {
      (self.sentence, self.block, self.after) = (sentence, block, after)
      (self.status, self.isReplaced) = (status, isReplaced)
    }
  }

  private static func disconnect(_ text: String) -> String { "disconnect {\n\(text)\n}" }

  static let rows = [
    Row("without the block it is lost at once and replaced", "", .lost, isReplaced: true),
    Row(
      "with lost_after it is unknown, and another runs meanwhile", disconnect("lost_after = \"10m\""), .unknown,
      isReplaced: true),
    Row(
      "it stays unknown until lost_after has passed", disconnect("lost_after = \"10m\""), after: 590, .unknown,
      isReplaced: true),
    Row("then it is lost", disconnect("lost_after = \"10m\""), after: 600, .lost, isReplaced: true),
    Row(
      "with replace = false nothing runs in its place", disconnect("lost_after = \"10m\"\nreplace = false"), .unknown,
      isReplaced: false),
    Row(
      "with replace = false it stays unknown until its node is back",
      disconnect("lost_after = \"10m\"\nreplace = false"), after: 3_600, .unknown, isReplaced: false),
    Row(
      "replace = false alone keeps it unknown, too", disconnect("replace = false"), after: 3_600, .unknown,
      isReplaced: false),
    Row(
      "with stop_on_client_after it may run until its client has stopped it",
      disconnect("stop_on_client_after = \"2m\""), after: 60, .running, isReplaced: false),
    Row(
      "after that it is lost and replaced", disconnect("stop_on_client_after = \"2m\""), after: 120, .lost,
      isReplaced: true),
    Row("max_client_disconnect is lost_after", "max_client_disconnect = \"10m\"", .unknown, isReplaced: true),
    Row("max_client_disconnect ends, too", "max_client_disconnect = \"10m\"", after: 600, .lost, isReplaced: true),
    Row(
      "stop_after_client_disconnect is stop_on_client_after", "stop_after_client_disconnect = \"2m\"", after: 60,
      .running,
      isReplaced: false),
    Row(
      "prevent_reschedule_on_lost is replace = false", "prevent_reschedule_on_lost = true", .unknown, isReplaced: false),
  ]

  @Test(arguments: rows) func anAllocationOnASilentNode(_ row: Row) throws {
    var cluster = Cluster()
    try cluster.addNodes(2)
    try cluster.run(Jobfile(group: row.block))
    try cluster.settle("a")
    let original = try #require(cluster.running("a").first)
    let keeps =
      cluster.reader.allocation(original.id)?.value.group?.disconnect?.lostAfter != nil || row.block.contains("max_")
    try cluster.setStatus(original.nodeID, keeps ? .disconnected : .down)
    try cluster.evaluate("a", .nodeUpdate)
    if row.after > 0 {
      cluster.now = cluster.now + .seconds(row.after)
      try cluster.evaluate("a", .maxDisconnectTimeout)
    }
    #expect(cluster.reader.allocation(original.id)?.value.clientStatus == row.status)
    #expect(cluster.allocations("a").contains { $0.id != original.id } == row.isReplaced)
    #expect(cluster.allocations("a").count <= 2)
  }
}
