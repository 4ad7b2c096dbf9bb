import Codec
import Devices
import Testing

@testable import NVIDIA

/// A host with the GPUs "a" and "b", of which "a" has the trouble.
private struct Host {
  var inventory: Inventory = .init(PluginSettings(), bootID: "first")
  var now: Int64 = 0

  init() { probe() }

  var severity: DeviceProblem.Severity? { inventory.problems["a"]?.severity }

  mutating func probe(_ findings: Findings = .init(), after time: Nanoseconds = .seconds(1)) {
    now += time.count
    inventory.driverAnswered(Driver(gpuCount: 2))
    inventory.probed(GPU(uuid: "a", busID: "0000:3b:00.0", findings: findings), at: 0, now: now)
    inventory.probed(GPU(uuid: "b", busID: "0000:3c:00.0"), at: 1, now: now)
    inventory.finishRound()
  }

  mutating func xid(_ code: Int) { inventory.note(XID(uuid: "a", code: code), now: now) }

  mutating func restart(boot: String = "first") throws {
    let stored = try JSON.decode(Inventory.Snapshot.self, from: JSON.encode(inventory.snapshot))
    inventory = Inventory(PluginSettings(), bootID: boot, restoring: stored)
  }
}

@Suite struct GPUHealthTests {
  @Test(arguments: [48, 64, 74, 79, 95, 119]) func neitherWaitingNorARestartHealsAnXIDThatNeedsAReset(code: Int) throws
  {
    var host = Host()
    host.xid(code)
    host.xid(54)
    try host.restart()
    host.probe(Findings(absent: Symptom.allCases), after: .hours(100))
    #expect(host.inventory.problems.mapValues(\.severity) == ["a": [48, 64, 74].contains(code) ? .faulty : .fatal])
    #expect(host.inventory.released == [0])

    var rebooted: Host = host
    try rebooted.restart(boot: "second")
    rebooted.probe()
    #expect(rebooted.severity == nil)

    host.inventory.forget(["a"])
    #expect(host.severity == .unavailable)
    host.probe()
    #expect(host.severity == nil)
  }

  @Test(arguments: [Symptom.uncorrectedErrors, .retirementPending, .remappingPending, .resetRequested])
  func damageThatTheDriverDeniesProvesAReset(symptom: Symptom) {
    var host = Host()
    host.xid(95)
    host.probe(Findings(present: [symptom]))
    host.probe(after: .hours(1))
    #expect(host.severity == .fatal, "an unanswered query proves nothing")

    var failedAgain: Host = host
    failedAgain.xid(95)
    failedAgain.probe(Findings(absent: [symptom]))
    #expect(failedAgain.severity == .fatal)

    host.probe(Findings(absent: [symptom]))
    #expect(host.severity == nil)
  }

  @Test func anotherXIDHoldsUntilTheGPUWasQuiet() {
    var host = Host()
    host.xid(31)
    #expect(host.severity == nil)

    for _ in 0..<2 {
      host.xid(54)
      host.probe(after: .minutes(4))
      #expect(host.severity == .withdrawn && host.inventory.released.isEmpty)
    }
    host.probe(after: .minutes(1))
    #expect(host.severity == nil)
  }

  @Test(arguments: [8, 32, 63, 69, 83, 92, 93, 94, 121, 137, 141, 154]) func aHarmlessXIDCostsNoGPU(code: Int) {
    var host = Host()
    host.xid(code)
    #expect(host.severity == nil && host.inventory.released.isEmpty)
  }

  @Test func anOperatorAddsToTheHarmlessXIDs() throws {
    var host = Host()
    host.xid(74)

    let settings = try PluginSettings(["ignored_xids": [54, 74]])
    host.inventory = Inventory(settings, bootID: "first", restoring: host.inventory.snapshot)
    host.probe()
    for code in [31, 54, 74] { host.xid(code) }
    #expect(host.severity == nil)

    host.xid(79)
    #expect(host.severity == .fatal)
  }

  @Test func onlyEvidenceAgainstOneGPUIsFatal() {
    var host = Host()
    host.inventory.driverFailed(.lost)
    host.inventory.note(XID(code: 79), now: 0)
    host.inventory.failed(Fault(reason: "hangs"), at: 0, identity: nil)
    #expect(host.inventory.problems.mapValues(\.severity) == ["a": .faulty, "b": .withdrawn])

    host.inventory.failed(.lost, at: 0, identity: nil)
    host.inventory.failed(Fault(reason: "hangs"), at: 0, identity: nil)
    #expect(host.severity == .fatal)
  }

  @Test(arguments: [true, false]) func aGPUThatIsLostWhileTheAgentIsDownIsKnown(isListed: Bool) throws {
    var host = Host()
    try host.restart()
    host.inventory.driverAnswered(Driver(gpuCount: isListed ? 2 : 1))
    if isListed { host.inventory.failed(.lost, at: 0, identity: nil) }
    host.inventory.probed(GPU(uuid: "b"), at: isListed ? 1 : 0, now: 0)
    host.inventory.finishRound()
    #expect(host.inventory.problems.mapValues(\.severity) == ["a": .fatal])

    host.probe()
    #expect(host.inventory.problems.isEmpty)
  }

  @Test func halfOfTheSupportedQueriesMustFail() {
    let sound: [[UInt32]] = [[], [3, 3, 4, 3], [0, 0, 999, 0]]
    let broken: [[UInt32]] = [[999, 999, 999, 999], [0, 0, 999, 10], [3, 3, 3, 999]]
    #expect(sound.allSatisfy { Fault(vitalSigns: $0) == nil })
    #expect(broken.allSatisfy { Fault(vitalSigns: $0)?.kind == .unresponsive })
  }

  @Test func eachXIDOfTheKernelsLogCountsOnce() throws {
    let reports: [KernelLog.Report] = [
      "4,10,5,-;NVRM: Xid (0000:3b:00): 79, before the first agent",
      "4,11,6,-,caller=T1;NVRM: Xid (PCI:0000:3B:00 GPU-I:05 GPU-CI:00): 94, pid=1, name=a)b",
      "12,12,7,-;NVRM: Xid (PCI:0000:3b:00): 79, written by a process",
      "4,13,8,-;name;NVRM: Xid (PCI:0000:3b:00): 79", "4,14,9,-;NVRM: Xid (", "",
      "4,15,9,-;NVRM: Xid (PCI:0000:99:00): 79, of an unknown GPU",
    ].compactMap { (line: String) in KernelLog.Report(ArraySlice(line.utf8)) }
    #expect(reports.map(\.sequence) == [10, 11, 15])

    var host = Host()
    var found: [[XID]] = [host.inventory.takeNewXIDs(from: Array(reports.prefix(1)))]
    for boot in ["first", "first", "second"] {
      try host.restart(boot: boot)
      host.probe()
      found.append(host.inventory.takeNewXIDs(from: reports))
    }
    let confined = XID(uuid: "a", code: 94, gpuInstance: 5)
    #expect(found == [[], [confined], [], [XID(uuid: "a", code: 79), confined]])
  }
}
