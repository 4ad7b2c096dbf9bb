import Codec
import Model
import Testing

struct PlacementFailureTests {
  @Test(arguments: [
    (#""ConstraintFiltered": {"${meta.a} = b": 1}"#, "1 node does not meet the constraint ${meta.a} = b"),
    (
      #""ConstraintFiltered": {"missing devices": 1, "missing drivers": 2}"#,
      #"2 nodes lack the driver "exec"; 1 node lacks the devices"#
    ),
    (
      #""DimensionExhausted": {"memory": 3}, "ResourcesExhausted": {"t": {"MemoryMB": 8192}}"#,
      "3 nodes have less than 8 GiB of memory free"
    ),
    (#""NodesEvaluated": 0"#, #"no node is ready and eligible in node pool "default" and datacenter "dc2""#),
  ])
  func aShortageIsSaidInWords(figures: String, says: String) throws {
    let job: Job = try JSON.decode(
      Job.self, from: #"{"Datacenters": ["dc2"], "TaskGroups": [{"Name": "g", "Tasks": [{"Driver": "exec"}]}]}"#)
    let failure = PlacementFailure(try JSON.decode(AllocMetric.self, from: "{\(figures)}"), job, group: "g")
    #expect(failure.sentence() == says)
  }
}
