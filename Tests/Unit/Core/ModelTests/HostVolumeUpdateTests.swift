import Model
import Testing

/// What an update may change about a dynamic host volume.
@Suite struct HostVolumeUpdateTests {
  /// Returns the problems of a new range for a volume of 40 bytes that was last given `storedMax`.
  private func problems(min: Int64 = 0, max: Int64 = 0, storedMax: Int64 = 40, isEnforced: Bool = true) -> [String] {
    var old = DynamicHostVolume()
    old.name = "data"
    old.pluginID = "mkdir"
    old.parameters[DynamicHostVolume.enforceCapacity] = String(isEnforced)
    old.requestedCapacityMaxBytes = storedMax
    old.capacityBytes = 40

    var new = old
    new.requestedCapacityMinBytes = min
    new.requestedCapacityMaxBytes = max
    return new.problems(updating: old)
  }

  @Test func anEnforcedSizeCannotChange() {
    for found in [problems(max: 200), problems(min: 200), problems(min: 20)] {
      #expect(found.count == 1 && found.joined().contains("enforced size of 40 bytes"), "\(found)")
    }
    #expect(problems(max: 200, isEnforced: false) == [])
  }

  @Test func anUpdateThatKeepsAnEnforcedSizePasses() {
    #expect(problems() == [])
    #expect(problems(min: 40) == [])
    #expect(problems(min: 20, max: 40) == [])
  }

  @Test func aSizeThatAnOlderReleaseIgnoredMayStayOrBeTakenBack() {
    #expect(problems(max: 200, storedMax: 200) == [])
    #expect(problems(max: 40, storedMax: 200) == [])
  }
}
