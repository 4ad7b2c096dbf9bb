extension ScenarioGenerator {
  private static let mostJobs: Int = 4

  mutating func submitNewJob() {
    guard jobs.count < (isUntidy ? 1 : theme?.mostJobs ?? Self.mostJobs) else { return }
    feature = pick(Feature.jobTypes.filter(scenario.features.contains))

    var shape: JobShape = .init()
    shape.kind = JobShape.Kind(rawValue: feature.rawValue) ?? .service
    shape.id = "\(shape.kind)\(jobs.count)"
    shape.groups = [GroupShape()]
    if !shape.isOnEveryNode { shape.groups[0].count = number(1...4) }
    if uses(.preemption) || uses(.scarcity) { shape.priority = pick([30, 50, 70]) }
    shape.hasLifecycle = uses(.lifecycle)

    drawRecovery(of: &shape)
    if shape.isBatch { drawBatchOptions(of: &shape) } else { drawServiceOptions(of: &shape) }
    drawPlacement(of: &shape)
    drawRelease(of: &shape, flawPercent: 10)

    jobs.append(shape)
    submit(shape)
    if shape.launch == .dispatch { add(.dispatch, job: shape.id, after: number(100...2_000)) }
  }

  mutating func submit(_ shape: JobShape) {
    revisions += 1
    var shape: JobShape = shape
    shape.revision = revisions
    jobs = jobs.map { $0.id == shape.id ? shape : $0 }
    add(.submit, job: shape.id, shape: shape)
  }

  /// A change that replaces the job's allocations.
  mutating func drawRelease(of shape: inout JobShape, flawPercent: Int) {
    shape.groups[0].release = revisions + 1
    drawProgram(of: &shape.groups[0], isBatch: shape.isBatch, flawPercent: flawPercent)
  }

  mutating func drawProgram(of group: inout GroupShape, isBatch: Bool, flawPercent: Int) {
    let flaws: [GroupShape.Flaw] = [.crashes, .missingProgram, .missingArtifact] + (isBatch ? [] : [.failsCheck])
    group.flaw = uses(.brokenRelease, percent: flawPercent) ? pick(flaws) : .sound
    group.cpu = uses(.scarcity) ? pick([900, 1_900, 3_900]) : pick([100, 200])
    group.workTime = isBatch ? pick([300, 2_000, 5_000, 9_000]) : pick([0, 500, 2_000])
    group.stopTime = uses(.slowStop) ? number(1_000...4_000) : 0
  }

  /// A change that keeps the allocations that comply with it.
  mutating func drawPlacement(of shape: inout JobShape) {
    let rack: String = ClusterShape.rack(of: number(0...scenario.cluster.nodes - 1))
    shape.avoidedRack = uses(.constraint, percent: 40) ? rack : ""
    shape.distinct = uses(.distinct) ? pick([.hosts, .racks]) : .anywhere
  }

  private mutating func drawRecovery(of shape: inout JobShape) {
    if uses(.restart) { shape.restarts = 2 }
    if !shape.isOnEveryNode, uses(.limitedReschedule) { shape.reschedule = pick([.afterAnHour, .never]) }
    if uses(.disconnect) {
      shape.disconnect = shape.isOnEveryNode ? .replace : pick([.replace, .replace, .wait, .stopOnClient])
      shape.reconcile = pick(["best_score", "keep_original", "keep_replacement", "longest_running"])
    }
  }

  private mutating func drawServiceOptions(of shape: inout JobShape) {
    if shape.groups[0].count > 2 { shape.maxParallel = number(1...2) }
    shape.hasCanary = uses(.canary)
    shape.autoPromotes = shape.hasCanary && chance(percent: 40)
    shape.autoReverts = uses(.autoRevert)
    shape.hasTemplate = uses(.template)
    if uses(.staticPort) { shape.groups[0].staticPort = number(8_080...8_081) }
    if uses(.stickyDisk) { shape.disk = .sticky }
    if shape.kind == .service, uses(.migratingDisk) { shape.disk = .migrating }
  }

  private mutating func drawBatchOptions(of shape: inout JobShape) {
    if uses(.periodic, percent: 40) { shape.launch = .periodic }
    if uses(.dispatch, percent: 50) { shape.launch = .dispatch }
    if uses(.timeLimit) { shape.timeLimit = pick([4_000, 12_000, 40_000]) }

    let earlier: [JobShape] = jobs.filter(\.isBatch)
    if !earlier.isEmpty, uses(.dependency) { shape.prerequisite = pick(earlier).id }

    guard shape.kind == .batch else { return }
    if shape.launch == .dispatch, uses(.maxRunning) { shape.maxRunning = number(1...2) }
    shape.isGang = shape.disconnect == .lose && uses(.gang)
  }
}
