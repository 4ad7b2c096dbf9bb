/// The sixth pass over a scenario: further limits on where work can run.
extension ScenarioGenerator {
  /// MB of memory or disk on a node that has little.
  private static let scarceCapacity: Int = 4_000
  private static let scarceDemands: [Int] = [900, 900, 1_900, 3_900]
  private static let volumeSize: Int = 500

  mutating func drawLimits(duration: Milliseconds, without excluded: Set<Feature>) {
    scenario.features += Feature.ofSixthPass.filter {
      chance(percent: $0 == .spread ? 50 : 20) && !excluded.contains($0)
    }

    let nodes = Array(0..<scenario.cluster.nodes)
    if scenario.features.contains(.scarceMemory) { scenario.cluster.memory = Self.scarceCapacity }
    if scenario.features.contains(.scarceDisk) { scenario.cluster.disk = Self.scarceCapacity }
    scenario.cluster.volumeSize = Self.volumeSize
    scenario.cluster.poolNodes = nodes.dropFirst().filter { _ in uses(.pool) }

    if scenario.features.contains(.volumeMove) {
      feature = .volumeMove
      for _ in 0..<3 { add(.moveVolume, node: pick(nodes), after: number(0...duration)) }
    }

    if scenario.features.contains(.secondBadNode) {
      feature = .secondBadNode
      add(.breakNode, node: pick(nodes), after: number(0...duration))
      now = number(0...duration / 2)
      spoil(pick(nodes))
    }

    for id in Set(scenario.steps.compactMap(\.shape?.id)).sorted() { drawLimits(ofJob: id) }
    scenario.steps.sort { $0.time < $1.time }
  }

  private mutating func drawLimits(ofJob id: String) {
    let spreads = uses(.spread, percent: 80)
    let pool: JobShape.Pool = uses(.pool) ? pick([.other, .all]) : .default
    let disk = uses(.scarceDisk) ? pick(Self.scarceDemands) : GroupShape().disk
    let memory = uses(.scarceMemory) ? pick(Self.scarceDemands) : GroupShape().memory
    let hasVolume = scenario.steps.contains { $0.action == .moveVolume } && chance(percent: 60)

    // Dependencies and volumes do not cross namespaces.
    let hasDependencies = scenario.steps.contains { $0.shape?.prerequisite.isEmpty == false }
    let isInOtherNamespace = uses(.namespace) && !hasDependencies && !hasVolume
    let resizesMemory = scenario.features.contains(.memoryResize) || isUntidy

    for (position, step) in scenario.steps.enumerated() where step.job == id {
      guard var shape = step.shape else { continue }
      shape.spreads = spreads && !shape.isOnEveryNode
      shape.pool = pool
      if isInOtherNamespace { shape.namespace = ClusterShape.otherNamespace }

      shape.groups[0].disk = disk
      shape.groups[0].memory = shape.resizesInPlace && resizesMemory ? memory / pick([1, 2]) : memory
      if hasVolume, shape.kind == .service { shape.groups[0].volume = .movable }
      scenario.steps[position].shape = shape
    }
  }
}
