/// The fifth pass over a scenario: GPUs that fail, sweeps, and groups that swap their ports.
extension ScenarioGenerator {
  private static let sweepRows: Int = 3

  mutating func drawRareEvents(duration: Milliseconds, without excluded: Set<Feature>) {
    scenario.features += Feature.ofFifthPass.filter { chance(percent: 40) && !excluded.contains($0) }

    drawDeviceFailures(duration: duration)
    drawSweeps()
    for id in Set(scenario.steps.filter { $0.shape?.isBatch == false }.map(\.job)).sorted() where uses(.portSwap) {
      swapPorts(ofJob: id)
    }
    scenario.steps.sort { $0.time < $1.time }
  }

  private mutating func drawDeviceFailures(duration: Milliseconds) {
    feature = .deviceFailure
    now = 0

    for node in Set(scenario.cluster.gpuNodes).sorted() where uses(.deviceFailure) {
      let gpu: Int = number(0...scenario.cluster.gpus(of: node) - 1)
      add(.breakDevice, node: node, amount: gpu, after: number(0...duration), lasting: number(3_000...18_000))
    }
  }

  /// The command may be interrupted after any row, and is repeated later.
  private mutating func drawSweeps() {
    feature = .sweep

    for submission in scenario.steps where submission.shape?.launch == .dispatch && uses(.sweep) {
      now = submission.time + number(100...3_000)
      add(.sweep, job: submission.job, amount: number(1...Self.sweepRows))
      add(.sweep, job: submission.job, amount: Self.sweepRows, after: number(1...20_000))
    }
  }

  /// The first two groups get static ports, and swap them in each update that replaces both.
  private mutating func swapPorts(ofJob id: String) {
    guard scenario.steps.contains(where: { $0.job == id && $0.shape?.swappableReleases != nil }) else { return }
    var ports: [Int] = [8_080, 8_081]

    for (position, step) in scenario.steps.enumerated() where step.job == id {
      guard var shape = step.shape else { continue }

      shape.swapsPorts = shape.swappableReleases == [shape.revision, shape.revision]
      if shape.swapsPorts { ports.reverse() }
      for (number, port) in zip(shape.groups.indices, ports) { shape.groups[number].staticPort = port }
      scenario.steps[position].shape = shape
    }
  }
}

extension JobShape {
  /// Those of the first two groups; nil if there is only one.
  fileprivate var swappableReleases: [Int]? { groups.count > 1 ? groups.prefix(2).map(\.release) : nil }
}
