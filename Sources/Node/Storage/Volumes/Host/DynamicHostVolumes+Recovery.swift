internal import Async
internal import Codec
internal import Linux
internal import Log
package import Model
internal import Transfer
internal import Workload

/// Notices that a volume of `mkdir` has lost its data or has it again, and carries out an operator's recovery.
extension DynamicHostVolumes {
  /// What this node has of each volume that it has a record of.
  package var dataCopies: [DataCopy] {
    volumes.values.sorted { $0.id < $1.id }.map { volume in
      var copy = DataCopy(volume.id, .complete)
      copy.path = volume.hostPath
      copy.volume = volume

      switch MovingCopy(rawValue: volume.state) {
      case .partial: copy.condition = .partial
      case .whole: break
      case .withdrawn:
        copy.condition = .withdrawn
        copy.handOver = volume.move.map { HandOver(of: volume.id, to: volume.id, on: $0.target) }
      case nil:
        copy.problem = problems[volume.id] ?? ""
        if !copy.problem.isEmpty { copy.condition = .unusable }
      }
      return copy
    }
  }

  /// Why the volume of this name cannot be used; nil if it can, or is not on this node.
  func problem(ofVolumeNamed name: String) -> String? { problems.first { volumes[$0.key]?.name == name }?.value }

  /// Looks at the directory of each volume of `mkdir`.
  /// - Returns: whether a volume has become available or unavailable.
  @discardableResult package func checkDirectories() async -> Bool {
    let before = Set(problems.keys)

    for volume in volumes.values where volume.isMovable && MovingCopy(rawValue: volume.state) == nil {
      if !isMountable(volume), await existingPath(of: volume) != nil { await restore(volume) }
      guard isMountable(volume), !busy.contains(volume.id) else { continue }

      let path = volume.hostPath
      let exists = await pool.run { Files.exists(path) }
      let problem = exists ? await importProblem(of: volume) : MkdirPlugin.missing(path).message

      // The volume may have been deleted or moved meanwhile.
      guard volumes[volume.id] == volume, !busy.contains(volume.id) else { continue }
      if !exists { stopOffering(volume) }
      setProblem(problem, of: volume)
    }
    return before != Set(problems.keys)
  }

  /// Such a volume stays open to imports, but the servers place nothing on it.
  func importProblem(of volume: DynamicHostVolume) async -> String? {
    guard volume.isMovable else { return nil }

    let isUnfinished = await pool.run { Files.exists("\(volume.hostPath)/\(TarImport.stagingName)") }
    return isUnfinished ? "an import into it has not finished: wait for it, or import again if it has failed" : nil
  }

  func setProblem(_ problem: String?, of volume: DynamicHostVolume) {
    guard problems[volume.id] != problem else { return }
    problems[volume.id] = problem

    if let problem {
      log.error("a host volume is unavailable", ["volume_id": "\(volume.id)", "error": problem])
    } else {
      log.info("a host volume is available again", ["volume_id": "\(volume.id)"])
    }
  }

  /// Answers `HostVolumeRPC.adopt`. The node needs no record of the directory, which may have come with another machine's disk.
  func adopt(_ wanted: DynamicHostVolume) async throws(ClientError) -> HostVolumeOutcome {
    guard volumes[wanted.id]?.state != MovingCopy.partial.rawValue else {
      throw ClientError(.conflict, "the node has only a part of it, from a move that did not finish")
    }

    let outcome = try await pool.run { [mkdir] () throws(ClientError) in try mkdir.find(wanted) }
    return try await keepRecovered(wanted, outcome)
  }

  /// Answers `HostVolumeRPC.startAfresh`. It deletes nothing but what an unfinished import has unpacked.
  func startAfresh(_ wanted: DynamicHostVolume) async throws(ClientError) -> HostVolumeOutcome {
    try locks.requireUnlocked(wanted.name)

    let outcome = try await pool.run { [mkdir] () throws(ClientError) in try mkdir.create(wanted) }
    do throws(ClientError) {
      try await transferring {
        try TarImport(into: FileTree(volume: try .open(outcome.hostPath, .directory))).abandon()
      }
    } catch {
      guard error.code == .conflict else { throw error }
      throw ClientError(.conflict, "\(outcome.hostPath) has files. To give them up, delete the volume and make another")
    }
    return try await keepRecovered(wanted, outcome)
  }

  private func keepRecovered(_ wanted: DynamicHostVolume, _ outcome: HostVolumeOutcome) async throws(ClientError)
    -> HostVolumeOutcome
  {
    var volume = wanted
    volume.hostPath = outcome.hostPath
    volume.state = DynamicHostVolume.ready
    volume.move = nil
    try await keep(volume)
    return outcome
  }
}
