import SeededRandom

/// Draws a scenario from a seed. It knows features and no stories: what meets what, and when, is chance.
struct ScenarioGenerator {
  var scenario: Scenario = .init()
  /// The last version of each job.
  var jobs: [JobShape] = []
  var revisions: Int = 0
  var lastValue: Int = 0
  var now: Milliseconds = 1_000
  /// What the next steps are drawn for.
  var feature: Feature = .service
  /// The job and the node of the last operation.
  var focus: (job: Int, node: Int) = (0, 0)
  var theme: Theme?
  private var random: SeededGenerator

  /// Servers hold replacements back only when five nodes or more are silent.
  private static let nodesForMassLoss: Int = 6

  init(seed: UInt64) { random = SeededGenerator(seed: seed) }

  mutating func number(_ range: ClosedRange<Int>) -> Int { range.lowerBound + random.below(range.count) }
  mutating func chance(percent: Int) -> Bool { random.chance(percent) }
  mutating func pick<Value>(_ values: [Value]) -> Value { random.pick(values) }

  /// Whether the scenario has a feature, and it is used this time.
  mutating func uses(_ feature: Feature, percent: Int = 60) -> Bool {
    scenario.features.contains(feature) && chance(percent: percent)
  }

  mutating func drawCluster(nodes: Int?, isUntidy: Bool, without excluded: Set<Feature>) {
    let share: Int = pick(isUntidy ? [10, 20, 35] : [20, 35, 50, 80])
    let jobType: Feature = pick(
      isUntidy ? [.service, .service, .system] : Feature.jobTypes + [.service, .service, .batch])
    let candidates: [Feature] = Feature.allCases.filter { !Feature.ofLaterPasses.contains($0) }
    var drawn: [Feature] = candidates.filter { chance(percent: share) && !excluded.contains($0) || $0 == jobType }
    // It needs many nodes and drowns everything else, so it is rarer.
    if chance(percent: 70) { drawn.removeAll { $0 == .massLoss } }
    if isUntidy {
      drawn += Self.presentInUntidyStarts.filter { !drawn.contains($0) && !excluded.contains($0) }
    }
    scenario.features = drawn

    scenario.cluster.nodes = nodes ?? (drawn.contains(.massLoss) ? Self.nodesForMassLoss : number(2...4))
    scenario.cluster.preempts = drawn.contains(.preemption)
    if drawn.contains(.quota) { scenario.cluster.quota = drawn.contains(.scarcity) ? 6_000 : 1_200 }
    if drawn.contains(.shortHistory) { scenario.cluster.trackedVersions = 2 }
  }

  mutating func drawSteps(duration: Milliseconds) {
    var duration: Milliseconds = duration
    if isUntidy {
      submitNewJob()
      let rest = drawUntidyStart()
      duration = now + rest
    } else if theme != nil {
      submitNewJob()
    } else {
      for _ in 0..<number(1...3) { submitNewJob() }
    }
    if scenario.features.contains(.join) {
      feature = .join
      add(.join, node: scenario.cluster.nodes - 1, after: number(0...duration))
    }

    if !isUntidy { now += number(0...6_000) }
    while now < duration {
      let before: Int = scenario.steps.count
      // Updates are what users do most, so every scenario has some.
      feature = chance(percent: 6) ? .update : pick(scenario.features)
      drawOperation()

      // Half of the operations land in the middle of the one before.
      if scenario.steps.count > before { now += chance(percent: 50) ? number(1...800) : number(800...5_000) }
    }
    scenario.steps.sort { $0.time < $1.time }
  }

  mutating func add(
    _ action: Action, job: String = "", node: Int? = nil, amount: Int = 0, shape: JobShape? = nil,
    after delay: Milliseconds = 0, lasting duration: Milliseconds = 0
  ) {
    var step: Step = .init()
    step.time = now + delay
    step.until = step.time + duration
    step.action = action
    step.feature = feature
    step.job = job
    step.node = node
    step.amount = amount
    step.shape = shape
    scenario.steps.append(step)
  }
}

extension Scenario {
  package static let defaultDuration: Milliseconds = 45_000
  /// Gives the second pass a random stream of its own.
  private static let secondPassSalt: UInt64 = 170 << 32
  private static let thirdPassSalt: UInt64 = 171 << 32
  private static let fourthPassSalt: UInt64 = 172 << 32
  private static let fifthPassSalt: UInt64 = 173 << 32
  private static let sixthPassSalt: UInt64 = 174 << 32
  private static let backupPassSalt: UInt64 = 290 << 32

  /// - Parameters:
  ///   - duration: for how long operations begin.
  ///   - nodes: nil leaves their number to the seed. Only then can the scenario have a theme.
  package init(seed: UInt64, duration: Milliseconds = defaultDuration, nodes: Int? = nil, without: Set<Feature> = []) {
    let theme = nodes == nil && without.isEmpty ? Theme.of(seed: seed) : nil
    let duration = theme == nil ? duration : min(duration, Theme.duration)

    var sixthPass: ScenarioGenerator = .init(seed: seed ^ Self.sixthPassSalt)
    let isUntidy: Bool = sixthPass.chance(percent: 40) && !without.contains(.untidyStart) && theme == nil
    var excluded: Set<Feature> = isUntidy ? without.union(ScenarioGenerator.absentFromUntidyStarts) : without

    var generator: ScenarioGenerator = .init(seed: seed)
    if let theme {
      generator.take(theme)
      // The later passes use the theme's features, and add none.
      excluded = Set(Feature.allCases)
    } else {
      generator.drawCluster(nodes: nodes, isUntidy: isUntidy, without: excluded)
    }
    generator.drawSteps(duration: duration)
    let end: Milliseconds = isUntidy ? generator.now : duration

    var secondPass: ScenarioGenerator = .init(seed: seed ^ Self.secondPassSalt)
    secondPass.scenario = generator.scenario
    secondPass.drawGroups(without: excluded)

    var thirdPass: ScenarioGenerator = .init(seed: seed ^ Self.thirdPassSalt)
    thirdPass.scenario = secondPass.scenario
    thirdPass.drawReplacements(duration: end, without: excluded)

    var fourthPass: ScenarioGenerator = .init(seed: seed ^ Self.fourthPassSalt)
    fourthPass.scenario = thirdPass.scenario
    fourthPass.drawTraining(without: excluded)

    var fifthPass: ScenarioGenerator = .init(seed: seed ^ Self.fifthPassSalt)
    fifthPass.scenario = fourthPass.scenario
    fifthPass.drawRareEvents(duration: end, without: excluded)

    sixthPass.scenario = fifthPass.scenario
    sixthPass.drawLimits(duration: end, without: excluded)

    var backupPass: ScenarioGenerator = .init(seed: seed ^ Self.backupPassSalt)
    backupPass.scenario = sixthPass.scenario
    backupPass.drawBackups(duration: end, without: excluded)
    self = backupPass.scenario
  }
}

extension Array {
  /// Leaves out halves, quarters and so on down to single elements, wherever `fails` stays true without them.
  package func shrunk(while fails: ([Element]) -> Bool) -> [Element] {
    var best: [Element] = self
    var size: Int = count
    repeat {
      size = Swift.max(1, size / 2)
      var start: Int = 0
      while start < best.count {
        var candidate: [Element] = best
        candidate.removeSubrange(start..<Swift.min(start + size, best.count))
        if fails(candidate) { best = candidate } else { start += size }
      }
    } while size > 1
    return best
  }
}
