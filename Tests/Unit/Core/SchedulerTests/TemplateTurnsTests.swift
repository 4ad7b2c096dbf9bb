import Codec
import Model
import State
import Testing

@testable import Scheduler

@Suite struct TemplateTurnsTests {
  private var cluster = Cluster()
  private let change = [SourceChange(template: "t", source: "s", mark: 1)]
  private var ids: [Identifier] = []

  init() throws {
    try cluster.addNodes(1)
    try cluster.run(makeJob("web") { $0.update = UpdateStrategy() })
    try cluster.settle("web", healthy: true)
    try cluster.evaluate("web")
    ids = cluster.running("web").map(\.id)
    for index in 0..<3 { try ask(index) }
  }

  private mutating func report(_ index: Int, isUp: Bool = true, _ fill: (inout TemplateStatus) -> Void) throws {
    var (update, payload, status, task) = (
      AllocationStatusChange(), AllocationClientUpdates(), TemplateStatus(), TaskState()
    )
    fill(&status)
    task.state = isUp ? .running : .pending
    (update.id, update.clientStatus, update.taskStates, update.condition) = (
      ids[index], .running, ["main": task], AllocationCondition()
    )
    update.condition?.templates = status
    payload.updates = [update]
    try cluster.apply(.allocationClientUpdates(payload))
  }

  private mutating func ask(_ index: Int, isUp: Bool = true) throws {
    try report(index, isUp: isUp) { [change] in ($0.waiting, $0.request) = (change, 1) }
  }

  private mutating func decide() throws -> TemplateOrders {
    var entry = TemplateOrders()
    for group in TemplateTurns.ofGroups(of: JobKey("default", "web"), in: cluster.reader) { group.decide(into: &entry) }
    try cluster.apply(.templateOrders(entry))
    return entry
  }

  @Test mutating func thoseThatAreDownGetAValueOutOfTurnOnlyOnceItIsProven() throws {
    #expect(try decide().orders.map(\.allocation) == [ids[0]])
    for index in 1..<3 { try ask(index, isUp: false) }
    #expect(try decide().orders.isEmpty)
    try report(0) { [change] in $0.taken = change }
    #expect(try decide().orders.map(\.verdict) == [.take, .take])
  }

  @Test mutating func theOldValueEndsAHaltAndBringsTheFailedOneBack() throws {
    try report(0) { [change] in ($0.phase, $0.failed) = (.broken, change) }
    try cluster.report(ids[0], .failed)
    let halt = try decide()
    #expect(halt.orders.map(\.verdict) == [.halt, .halt] && halt.rescheduling.allocations.isEmpty)
    for index in 1..<3 { try report(index) { _ in } }
    #expect(try decide().rescheduling.allocations == [ids[0]])
    #expect(try decide() == TemplateOrders())
  }
}
