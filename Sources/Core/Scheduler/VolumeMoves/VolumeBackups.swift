package import Codec
package import Model
package import State

/// When and where a volume is backed up, and which backups go.
extension StateReader {
  /// Whether a node can be asked about backups.
  package func servesBackups(_ id: Identifier) -> Bool {
    node(id).map { $0.value.status == .ready && $0.value.attributes[BackupManifest.attribute] == "true" } ?? false
  }

  /// Whether the volume's `backup` block asks for a backup now, or the last backup lies on the volume's own node.
  package func isBackupDue(_ volume: DynamicHostVolume, at now: Timestamp) -> Bool {
    guard volume.transfer == nil, volume.move == nil, shown(volume).state == DynamicHostVolume.ready else {
      return false
    }

    // A move or a restore must not undo a backup, even one that was made by hand.
    let last = volume.backups.last { !$0.isReplacedData }
    if last?.nodeID == volume.nodeID { return true }
    guard let policy = volume.backup else { return false }

    // A new volume waits, so that no empty backup hides those of a lost volume of its name.
    guard let last else { return volume.backupAge(at: now) >= policy.every }
    if now - last.time >= policy.every || last.bucket != policy.bucket { return true }

    // Any node is better than a lost one, but only an eligible node is better than a retired one.
    guard last.bucket.isEmpty, !isOpenToBackups(last.nodeID), let next = backupNode(for: volume) else { return false }
    return !servesBackups(last.nodeID) || isOpenToBackups(next)
  }

  /// The node that makes a volume's next backup; nil if none can.
  package func backupNode(for volume: DynamicHostVolume, except excluded: Identifier = .none) -> Identifier? {
    guard servesBackups(volume.nodeID) else { return nil }
    guard volume.backup?.bucket.isEmpty ?? true else { return volume.nodeID }

    // The node of the last backup needs only the changes. Another needs room for its working copy and for a backup.
    let last = volume.newestBackup
    let pool = node(volume.nodeID)?.value.nodePool
    var best: (id: Identifier, rank: [Int])?

    // Another pool may belong to other tenants.
    for (id, record) in nodes where id != volume.nodeID && record.value.nodePool == pool && servesBackups(id) {
      if id == excluded { continue }

      let freeMB = freeVolumeSpaceMB(on: record.value) ?? 0
      let isHolder = id == last?.nodeID
      let hasSpace = isHolder || freeMB >= volume.backupSpaceMB(of: last?.sizeBytes ?? 0, on: id)
      let isWorking = isHolder && volume.transferProblem.isEmpty
      let rank = [isOpenToBackups(id), hasSpace, isWorking].map { $0 ? 1 : 0 } + [freeMB]
      if best?.rank.lexicographicallyPrecedes(rank) ?? true { best = (id, rank) }
    }
    return best?.id
  }

  /// Whether a move would put a volume beside its newest backup, although a third node could take a backup first.
  ///
  /// Without a third node the move goes ahead, or neither of two nodes could be drained. The source then gets the next backup.
  package func needsBackup(_ volume: DynamicHostVolume, beforeMovingTo target: Identifier) -> Bool {
    guard volume.newestBackup?.nodeID == target, let node = backupNode(for: volume, except: target) else {
      return false
    }

    // The volume's own node makes the backups that go to a bucket.
    return node == volume.nodeID || isOpenToBackups(node)
  }

  private func isOpenToBackups(_ id: Identifier) -> Bool {
    servesBackups(id) && node(id)?.value.schedulingEligibility == .eligible
  }
}

extension DynamicHostVolume {
  /// The most MB that a backup of this many bytes adds to a node. The first there also needs a working copy.
  package func backupSpaceMB(of bytes: Int64, on node: Identifier) -> Int {
    let copies = newestBackup?.nodeID == node ? 1 : 2
    return copies * (Int(max(bytes, 0) >> 20) + 1)
  }

  /// The backups beyond `keep`.
  package var surplusBackups: [VolumeBackup] {
    backup.map { policy in backups.filter { !$0.isReplacedData }.dropLast(policy.keep) } ?? []
  }

  /// Replaces what the record says of one node or bucket with what is there.
  package mutating func noteBackups(_ found: [VolumeBackup], on node: Identifier, in bucket: String) {
    backups.removeAll { $0.nodeID == node && $0.bucket == bucket }
    backups = (backups + found.filter { $0.volumeID == id }).sorted { $0.time < $1.time }
  }
}

extension HostVolumeChange {
  /// Begins a restore. The volume takes no allocation until it ends, and those that have it are replaced.
  package init(
    restoring volume: DynamicHostVolume, by transfer: VolumeTransfer, _ state: StateReader,
    random: inout some RandomNumberGenerator
  ) {
    assert(transfer.restoring != nil)
    self.init(volume, entering: nil)
    self.volume?.transfer = transfer
    let bytes = volume.geometry.map { Int64(clamping: $0.imageBytes) } ?? transfer.restoring?.sizeBytes ?? 0
    self.volume?.transfer?.sizeMB = Int(max(bytes, 0) >> 20) + 1
    self.volume?.state = DynamicHostVolume.unavailable
    replaceUsers(of: volume, state, random: &random)
  }

  /// This includes allocations on a node that is cut off, which must not go on when it returns.
  package mutating func replaceUsers(
    of volume: DynamicHostVolume, _ state: StateReader, random: inout some RandomNumberGenerator
  ) {
    let users = state.allocations(using: volume).map(\.value).filter { !$0.isServerTerminal }
    guard !users.isEmpty else { return }

    transitions = AllocationTransitions()
    transitions?.allocations = users.map(\.id)
    transitions?.transition.migrate = true
    for job in Set(users.map(\.jobKey)).sorted().compactMap(state.job) {
      evaluations.append(Evaluation(of: job.spec.value, because: .allocStop, random: &random))
    }
  }
}
