import Model
import PlanValidation
import Scheduler
import State

/// What the validator costs as plans, clusters and nodes grow. Only a plan with devices makes it read the nodes' allocations.
func validationCosts() throws {
  let repetitions = 15
  let clusters = [(nodes: 100, density: 10), (nodes: 10_000, density: 10), (nodes: 100, density: 100)]
  print("validation: nodes  allocations/node  devices  placements  µs/placement")

  for (nodes, density) in clusters {
    var cluster = try SimulatedCluster()
    try cluster.add(makeNodes(nodes, random: &cluster.random, devices: true))
    for number in 0..<density {
      try cluster.run(makeJob("other-\(number)", type: .system, count: 1, cpu: 10, memory: 10, disk: 10))
    }

    for (devices, count) in [(0, 1), (0, nodes), (1, 1), (1, nodes / 10)] {
      let evaluation = try cluster.register(makeJob("job-\(devices)-\(count)", count: count, Asks(devices: devices)))
      let plan = cluster.schedule(evaluation).plan

      let times = (0..<repetitions).map { _ in
        let start = threadNanoseconds()
        precondition(PlanValidator.problem(of: plan, in: cluster.state) == nil)
        return threadNanoseconds() - start
      }

      let each = Double(times.quantile(0.5)) / 1e3 / Double(max(plan.placements.count, 1))
      let cells = [nodes, density, devices, plan.placements.count].map(grouped) + [decimal(each, 1)]
      print(zip(cells, [17, 18, 9, 12, 14]).map(pad).joined())
    }
  }
}
