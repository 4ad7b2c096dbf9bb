/// The second pass over a scenario: further groups, and what only some nodes have.
extension ScenarioGenerator {
  mutating func drawGroups(without excluded: Set<Feature>) {
    guard chance(percent: 55) else { return }
    scenario.features += Feature.ofSecondPass.filter {
      chance(percent: $0 == .severalGroups ? 70 : 45) && !excluded.contains($0)
    }
    drawNodes()

    var latest: [String: JobShape] = [:]
    for (position, step) in scenario.steps.enumerated() {
      if var shape = step.shape {
        shape.groups = drawGroups(of: shape, after: latest[step.job]?.groups ?? [])
        shape.isDistinctAcrossGroups = shape.distinct != .anywhere && uses(.severalGroups)
        latest[step.job] = shape
        scenario.steps[position].shape = shape
        if shape.groups.contains(where: \.isContainer) { drawPushes(after: step) }
      } else if step.action == .scale, let shape = latest[step.job] {
        scenario.steps[position].group = pick(Array(shape.groups.indices))
      }
    }
    scenario.steps.sort { $0.time < $1.time }
  }

  private mutating func drawNodes() {
    let nodes: Range<Int> = 0..<scenario.cluster.nodes
    scenario.cluster.volumeNodes = nodes.filter { _ in uses(.hostVolume, percent: 75) }
    scenario.cluster.containerNodes = nodes.filter { _ in uses(.container, percent: 75) }
    for node in nodes where uses(.device, percent: 75) {
      let count: Int = pick([1, 2, 4])
      scenario.cluster.gpuNodes += repeatElement(node, count: count)
    }
  }

  /// - Parameter earlier: the groups of the job's last revision, if it has one.
  private mutating func drawGroups(of shape: JobShape, after earlier: [GroupShape]) -> [GroupShape] {
    var first: GroupShape = shape.groups[0]
    if first.release == earlier.first?.release { return earlier }
    drawNeeds(of: &first, after: earlier.first)

    // Some updates add or remove a group.
    let drawsCount: Bool = uses(.severalGroups, percent: earlier.isEmpty ? 100 : 20)
    let count: Int = drawsCount ? pick([1, 2, 2, GroupShape.names.count]) : max(earlier.count, 1)
    return [first] + (1..<count).map { drawFurtherGroup(of: shape, after: earlier.dropFirst($0).first) }
  }

  private mutating func drawFurtherGroup(of shape: JobShape, after earlier: GroupShape?) -> GroupShape {
    if let earlier, chance(percent: 35) { return earlier }

    var group: GroupShape = .init()
    group.release = shape.revision
    group.count = earlier?.count ?? (shape.isOnEveryNode ? 1 : number(1...2))
    group.isInfeasible = uses(.infeasibleGroup, percent: shape.kind == .sysbatch ? 50 : 15)
    drawProgram(of: &group, isBatch: shape.isBatch, flawPercent: 15)
    drawNeeds(of: &group, after: earlier)
    return group
  }

  private mutating func drawNeeds(of group: inout GroupShape, after earlier: GroupShape?) {
    if let earlier, chance(percent: 75) {
      group.volume = earlier.volume
      group.gpus = earlier.gpus
      group.isContainer = earlier.isContainer
      return
    }

    if uses(.hostVolume) { group.volume = pick([.reader, .writer, .singleWriter, .singleWriter]) }
    if uses(.device, percent: 50) { group.gpus = pick([1, 1, 2]) }
    group.isContainer = uses(.container)
  }

  /// The tag moves while the first nodes pull it, or later in the deployment.
  private mutating func drawPushes(after submission: Step) {
    feature = .container
    now = submission.time
    for latest in [500, 8_000] where chance(percent: 60) { add(.pushImage, after: number(1...latest)) }
  }
}
