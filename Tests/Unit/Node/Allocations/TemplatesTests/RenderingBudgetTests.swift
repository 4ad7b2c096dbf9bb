import TemplateEngine
import TestKit
import Testing

@testable import Templates

@Suite(.timeLimit(.minutes(2))) struct RenderingBudgetTests {
  @Test func thoseWhoWaitTakeTurnsByNamespaceAndJob() async throws {
    let (turns, order) = (FairTurns(atOnce: 1), Locked<[String]>([]))
    let owners = [("a", "x"), ("a", "x"), ("a", "x"), ("a", "y"), ("c", "gone"), ("b", "z")]
    let tasks = await turns.take(for: FairTurns.Owner(namespace: "a", job: "x")) {
      var tasks: [Task<Void?, Never>] = []
      for (namespace, job) in owners {
        let owner = FairTurns.Owner(namespace: namespace, job: job)
        tasks.append(Task { await turns.take(for: owner) { order.withLock { $0.append(job) } } })
        let count = tasks.count
        try? await until("it waits") { turns.waitingCount == count }
      }
      tasks[4].cancel()
      return tasks
    }
    for task in tasks ?? [] { _ = await task.value }
    #expect(order.withLock { $0 } == ["x", "z", "y", "x", "x"])
  }

  @Test func onlyWhatNeedsMoreGetsTheLargeAllowance() async {
    let (budget, owner) = (RenderingBudget(), FairTurns.Owner(namespace: "a", job: "x"))
    #expect(await budget.run(for: owner) { ($0.memory, false) } == 8 << 20)
    #expect(await budget.run(for: owner) { ($0.memory, true) } == 256 << 20)
  }

  @Test(arguments: [
    #"sprig_repeat 20000 "x" | split """#, #"sprig_repeat 20000 "," | sprig_splitList ",""#, "sprig_until 1000000",
    "loop 1000000", #"printf "[%s1]" (sprig_repeat 20000 "1,") | parseJSON"#,
  ]) func memoryIsAskedForBeforeItIsTaken(_ expression: String) throws {
    var template = Template("t")
    template.functions = FunctionSets.consulTemplate.merging(FunctionSets.sprig) { first, _ in first }
    try template.parse(ByteString("{{ len (\(expression)) }}"))
    var limits = TemplateLimits()
    limits.memory = 1 << 20
    #expect(template.renderTracking(limits: limits).error?.description.contains("memory limit") == true)
    try template.parse(ByteString("{{ len (\(expression.replacing("000", with: ""))) }}"))
    #expect(template.renderTracking(limits: limits).error == nil)
  }

  @Test("Nomad 1.10.2, Nomad 1.9.4") func aTemplateReachesNoMoreOfTheAgentThanItsHostGives() throws {
    var template = Template("t")
    template.functions = FunctionSets.consulTemplate.merging(FunctionSets.sprig) { first, _ in first }
    try template.parse(#"[{{ sprig_env "PATH" }}{{ sprig_expandenv "$PATH" }}]"#)
    #expect(try template.render(.nil) == "[]")
    #expect(template.functions["sprig_getHostByName"] == nil)
    try template.parse(#"{{ define "a" }}{{ executeTemplate "a" }}{{ end }}{{ executeTemplate "a" }}"#)
    #expect(template.renderTracking(limits: TemplateLimits(depth: 20)).error?.description.contains("depth") == true)
  }
}
