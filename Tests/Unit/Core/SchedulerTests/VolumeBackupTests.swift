import Codec
import Explain
import Model
import State
import Testing

@testable import Scheduler

/// The volume is on node 0, and wants a backup each hour.
@Suite struct VolumeBackupTests {
  private let site: VolumeSite
  private var volume: DynamicHostVolume
  private let start: Timestamp

  init() throws {
    site = try VolumeSite()
    for node in site.nodes { try site.change(node: node) { $0.attributes[BackupManifest.attribute] = "true" } }

    let id = try site.create("data")
    volume = try #require(site.reader.hostVolumes[id]).value
    volume.backup = VolumeBackupPolicy()
    volume.backup?.keep = 2
    volume.canonicalize(updating: nil)
    start = Timestamp(nanoseconds: volume.createTime)
  }

  private mutating func addBackup(on node: Int, minute: Int64, isReplacedData: Bool = false) {
    var backup = VolumeBackup()
    backup.id = Identifier(using: &site.cluster.random)
    backup.nodeID = site.nodes[node]
    backup.time = start + .minutes(minute)
    backup.isReplacedData = isReplacedData
    volume.backups.append(backup)
  }

  private func isDue(minute: Int64) -> Bool { site.reader.isBackupDue(volume, at: start + .minutes(minute)) }

  @Test mutating func aBackupIsDueEachPeriodAndLateAfterTwo() {
    #expect(!isDue(minute: 59) && isDue(minute: 60))

    addBackup(on: 1, minute: 60)
    addBackup(on: 0, minute: 100, isReplacedData: true)
    #expect(!isDue(minute: 119) && isDue(minute: 120))
    #expect(!volume.isBackupLate(at: start + .minutes(180)) && volume.isBackupLate(at: start + .minutes(181)))
  }

  @Test mutating func aBackupLeavesTheVolumesNodeAndARetiredOneAtOnce() throws {
    addBackup(on: 0, minute: 0)
    #expect(volume.newestBackup == nil && isDue(minute: 1))
    #expect(site.nodes.dropFirst().contains(try #require(site.reader.backupNode(for: volume))))

    addBackup(on: 2, minute: 1)
    #expect(!isDue(minute: 2) && site.reader.backupNode(for: volume) == site.nodes[2])

    try site.change(node: site.nodes[2]) { $0.attributes[BackupManifest.attribute] = nil }
    #expect(isDue(minute: 2) && site.reader.backupNode(for: volume) == site.nodes[1])

    try site.change(node: site.nodes[1]) { $0.nodePool = "other" }
    #expect(site.reader.backupNode(for: volume) == nil)
  }

  @Test(arguments: [false, true]) mutating func aVolumeBesideAllItsBackupsIsLateAndDue(hasBlock: Bool) {
    if !hasBlock { volume.backup = nil }
    addBackup(on: 1, minute: 0)
    #expect(!isDue(minute: 1) && !volume.isBackupLate(at: start + .minutes(1)))

    volume.backups[0].nodeID = volume.nodeID
    #expect(isDue(minute: 1) && volume.isBackupLate(at: start + .minutes(1)))

    addBackup(on: 1, minute: 1)
    #expect(!isDue(minute: 2) && !volume.isBackupLate(at: start + .minutes(2)))
  }

  @Test(arguments: [1, 2, 3]) mutating func aMovePrefersANodeWithoutAnyBackup(empty: Int) throws {
    let site = try VolumeSite(nodes: 4)
    volume.id = try site.create("data")
    volume.nodeID = site.nodes[0]
    volume.hostPath = "/volumes/\(volume.id)"
    for node in 1...3 where node != empty {
      addBackup(on: 0, minute: Int64(node))
      volume.backups[volume.backups.count - 1].nodeID = site.nodes[node]
    }
    try site.cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: nil)))

    #expect(try site.begin(volume.id).target == site.nodes[empty])
  }

  @Test mutating func aCopyInFlightIsBookedOnItsNode() throws {
    func freeMB() -> [Int?] {
      site.nodes.map { id in site.reader.node(id).flatMap { site.reader.freeVolumeSpaceMB(on: $0.value) } }
    }

    var transfer = VolumeTransfer()
    transfer.target = site.nodes[1]
    transfer.sizeMB = volume.backupSpaceMB(of: (100 << 20) - 1, on: transfer.target)
    volume.transfer = transfer
    try site.cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: nil)))
    #expect(freeMB() == [4000, 3800, 4000])

    // The volume's own node lists it, and needs the space all the same.
    addBackup(on: 1, minute: 0)
    volume.backups[0].sizeBytes = (100 << 20) - 1
    transfer.target = site.nodes[0]
    transfer.restoring = volume.backups[0]
    let state = site.reader
    let restore = HostVolumeChange(restoring: volume, by: transfer, state, random: &site.cluster.random)
    try site.cluster.apply(.hostVolumeChange(restore))
    #expect(freeMB() == [3900, 4000, 4000])

    volume.transfer = nil
    try site.cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: nil)))
    #expect(freeMB() == [4000, 4000, 4000])
  }

  @Test mutating func onlyTheOldestBackupsGoAndReplacedDataStays() {
    addBackup(on: 0, minute: 0, isReplacedData: true)
    for minute: Int64 in 1...3 { addBackup(on: 1, minute: minute) }
    #expect(volume.surplusBackups == [volume.backups[1]])

    volume.backup = nil
    #expect(volume.surplusBackups.isEmpty)
  }

  @Test(arguments: [1, 2]) mutating func aMoveAvoidsTheBackupsNodeAndARestorePrefersIt(holder: Int) throws {
    try site.run("db", with: ["data"])
    addBackup(on: holder, minute: 0)
    try site.cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: nil)))

    let node = try site.dryRun.node(restoring: volume.backups[0], of: volume, asked: nil, region: "global")
    #expect(node == site.nodes[holder])
    #expect(try site.begin(volume.id).target == site.nodes[3 - holder])
  }

  @Test mutating func aRestoreGoesWhereTheJobCanRunWithAllItsVolumes() throws {
    try site.create("journal")
    try site.change(node: site.nodes[1]) { $0.meta["backups"] = "only" }
    try site.run("db", with: ["data", "journal"]) { $0.constraints = [makeConstraint("${meta.backups}", "!=", "only")] }
    addBackup(on: 1, minute: 0)
    try site.cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: nil)))
    try site.cluster.setStatus(site.nodes[0], .down)

    let node = try site.dryRun.node(restoring: volume.backups[0], of: volume, asked: nil, region: "global")
    #expect(node == site.nodes[2])
  }

  @Test mutating func aThirdNodeGetsABackupBeforeTheVolumeJoinsItsBackups() throws {
    addBackup(on: 1, minute: 0)
    #expect(site.reader.needsBackup(volume, beforeMovingTo: site.nodes[1]))
    #expect(site.reader.backupNode(for: volume, except: site.nodes[1]) == site.nodes[2])
    #expect(!site.reader.needsBackup(volume, beforeMovingTo: site.nodes[2]))

    try site.change(node: site.nodes[2]) { $0.nodePool = "other" }
    #expect(!site.reader.needsBackup(volume, beforeMovingTo: site.nodes[1]))
  }

  @Test mutating func aMovePassesOverANodeWithAnOldCopy() throws {
    try site.run("db", with: ["data"])
    addBackup(on: 1, minute: 0)
    try site.cluster.apply(.hostVolumeChange(HostVolumeChange(volume, entering: nil)))
    try site.list(volume, on: site.nodes[2])

    let node = try site.dryRun.node(restoring: volume.backups[0], of: volume, asked: site.nodes[2], region: "global")
    #expect(node == site.nodes[2])
    #expect(try site.begin(volume.id).target == site.nodes[1])
  }

  @Test mutating func theAdviceForALostVolumeNamesTheBackupBeforeAnOldCopy() throws {
    addBackup(on: 1, minute: 0)
    try site.change(node: site.nodes[0]) { $0.hostVolumes = [:] }

    let advice = volume.advice(about: [DataCopy(volume.id, .unknown), DataCopy(volume.id, .complete)], site.reader)
    try #require(advice.count == 3)
    #expect(advice[1].contains("volume restore") && advice[2].contains("may be older than the backup"))
  }

  @Test mutating func backupsOnNodesCountForTheQuota() {
    volume.capacityBytes = 10 << 20
    addBackup(on: 1, minute: 0)
    #expect(volume.quotaMB == 30)

    addBackup(on: 0, minute: 1, isReplacedData: true)
    #expect(volume.quotaMB == 40)

    volume.backup?.to = "s3://bucket"
    #expect(volume.quotaMB == 30)

    volume.backups = []
    #expect(volume.quotaMB == 10)
  }

  @Test mutating func aRestoreStopsTheJobAndHoldsIt() throws {
    try site.run("db", with: ["data"])
    addBackup(on: 1, minute: 0)
    var transfer = VolumeTransfer()
    transfer.restoring = volume.backups[0]

    let state = site.reader
    let entry = LogEntry.hostVolumeChange(
      HostVolumeChange(restoring: volume, by: transfer, state, random: &site.cluster.random))
    #expect(entry.format == 7)

    try site.cluster.apply(entry)
    try site.cluster.evaluate("db", .allocStop)
    try site.endStopped("db")
    #expect(site.live("db").isEmpty)
  }

  @Test(arguments: ["s3://", "s3://b/../x", "s3://b?x=1", "https://b", "nodes"])
  mutating func aTargetIsANodeOrAPlainAddress(text: String) {
    volume.hostPath = ""
    volume.backup?.to = "s3://my.bucket/a/b/"
    #expect(volume.problems(updating: nil).isEmpty)

    volume.backup?.to = text
    #expect(volume.problems(updating: nil).count == 1)
  }
}
