import Codec
import Model
import Promises
import Scheduler
import State

/// Stands in for the servers' backups and restores of the dynamic volume, around the real `isBackupDue`, `backupNode` and
/// `HostVolumeChange(restoring:)`. A restore stays on the volume's node.
extension CombinedWorkload {
  /// Nil if the servers would refuse the backup.
  func backUpVolume(_ state: StateReader) -> HostVolumeChange? {
    guard var volume = settledVolume(in: state), volume.transfer == nil, let target = state.backupNode(for: volume)
    else { return nil }

    volume.transfer = newTransfer(to: target, state)
    return HostVolumeChange(volume, entering: nil)
  }

  /// Nil if the servers would refuse the restore.
  func restoreVolume(for step: Step, _ state: StateReader) -> HostVolumeChange? {
    guard let volume = settledVolume(in: state), let backup = volume.backups.last,
      areReachable([volume.nodeID, backup.nodeID])
    else { return nil }

    var transfer = newTransfer(to: volume.nodeID, state)
    transfer.restoring = backup

    // The operator has ordered these stops, so the checker holds them to no budget.
    for user in state.allocations(using: volume).map(\.value) where !user.isServerTerminal {
      var stop = step
      stop.action = .stopAllocation
      stop.job = user.jobKey.id
      stop.node = worker(user.nodeID)?.number
      stop.allocation = user.id.description
      record(stop)
    }
    return HostVolumeChange(restoring: volume, by: transfer, state, random: &simulator.random)
  }

  /// Nil while a restore waits for the volume's users.
  func end(_ transfer: VolumeTransfer, of stored: DynamicHostVolume, _ state: StateReader) -> HostVolumeChange? {
    var volume = stored
    volume.transfer = nil

    if transfer.restoring != nil {
      let isInUse = state.node(volume.nodeID)?.value.status == .ready && !state.allocations(using: volume).isEmpty
      if isInUse { return nil }
      volume.state = DynamicHostVolume.ready
    } else if volume.move == nil, areReachable([volume.nodeID, transfer.target]) {
      var backup = VolumeBackup()
      backup.id = transfer.id
      backup.volumeID = volume.id
      backup.time = transfer.time
      backup.nodeID = transfer.target
      volume.backups.append(backup)
    }

    var change = HostVolumeChange()
    change.volume = volume
    return change
  }

  private func settledVolume(in state: StateReader) -> DynamicHostVolume? {
    guard let volume = state.hostVolumes[Self.volumeID]?.value, volume.move == nil else { return nil }
    return state.shown(volume).state == DynamicHostVolume.ready ? volume : nil
  }

  private func newTransfer(to target: Identifier, _ state: StateReader) -> VolumeTransfer {
    var transfer = VolumeTransfer()
    transfer.id = Identifier(using: &simulator.random)
    transfer.time = state.time
    transfer.target = target
    return transfer
  }

  private func areReachable(_ nodes: [Identifier]) -> Bool { nodes.allSatisfy { worker($0)?.reachesServers == true } }
}
