/// The last pass over a scenario: backups and restores of the dynamic volume, if a job uses it.
extension ScenarioGenerator {
  private static let backups: Int = 2
  /// From a backup's start to its restore. The earliest restores find it unfinished.
  private static let restoreDelay: ClosedRange<Milliseconds> = 500...12_000

  mutating func drawBackups(duration: Milliseconds, without excluded: Set<Feature>) {
    let usesVolume = scenario.steps.contains { $0.shape?.groups[0].volume == .movable }
    guard usesVolume, !excluded.contains(.backup), chance(percent: 70) else { return }

    feature = .backup
    scenario.features.append(.backup)
    scenario.cluster.hasBackups = true

    // After one of these, nobody may be able to finish a restore that has failed halfway.
    let mayRestore = !scenario.steps.contains { $0.action == .destroyNode || $0.action == .restoreSnapshot }
    for _ in 0..<Self.backups {
      now = number(1_000...max(duration, 1_000))
      add(.backUpVolume)
      if mayRestore { add(.restoreVolume, after: number(Self.restoreDelay)) }
    }
    scenario.steps.sort { $0.time < $1.time }
  }
}
