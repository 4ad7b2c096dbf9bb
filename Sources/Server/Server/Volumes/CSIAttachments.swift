internal import Async
internal import Codec
internal import Log
internal import Model
internal import State
internal import Synchronization

/// The leader has controllers attach and detach volumes, as the claims in the state ask for.
///
/// Nothing is remembered but the claims, so a new leader goes on where the last one stopped. One task works on each
/// volume, since the specification allows one call at a time.
extension CSIEndpoints {
  func keepAttachingCSIVolumes() async {
    let busy = BusyVolumes()
    await withDiscardingTaskGroup { group in
      while !Task.isCancelled {
        let state: StateReader = reader
        let waiting = Set(state.csiClaims.lazy.filter { $0.value.value.controllerOperation != nil }.map(\.key.volume))
        for volume in waiting where raftStatus.isLeading && busy.keys.withLock({ $0.insert(volume).inserted }) {
          group.addTask {
            await self.attachAndDetach(volume)
            busy.keys.withLock { _ = $0.remove(volume) }
          }
        }
        // While claims wait, this server may become the leader, or a task may have ended just before they came.
        let pause: Nanoseconds = waiting.isEmpty ? .hours(1) : .milliseconds(250)
        _ = await reader(watching: [.table(.csiClaims)], deadline: now + pause) {
          $0.index(of: .csiClaims) != state.index(of: .csiClaims)
        }
      }
    }
  }

  private func attachAndDetach(_ volume: CSIVolumeKey) async {
    struct Step: Hashable {
      let allocation: Identifier
      let state: CSIClaimState
    }
    var retries: [Step: (attempts: Int, due: ContinuousClock.Instant)] = [:]
    while raftStatus.isLeading, !Task.isCancelled {
      let state: StateReader = reader
      let waiting: [CSIClaim] = state.csiClaims(on: volume).filter { $0.controllerOperation != nil }
      if waiting.isEmpty { return }
      let now: ContinuousClock.Instant = .now
      let isDue: (CSIClaim) -> Bool = { retries[Step(allocation: $0.allocationID, state: $0.state)]?.due ?? now <= now }
      guard let claim = waiting.first(where: isDue) else {
        try? await Task.sleep(for: .milliseconds(100))
        continue
      }
      let step = Step(allocation: claim.allocationID, state: claim.state)
      let attempts: Int = (retries[step]?.attempts ?? 0) + 1
      let response: CSIPluginResponse = await callController(for: claim, in: state)
      retries[step] = (attempts, .now + Backoff(limit: .seconds(16)).pause(after: attempts - 1))
      guard let change = claim.change(after: response, attempts: attempts) else { continue }
      if change.event == .failed {
        logger.warn(
          "a CSI controller call failed", ("volume", volume.id), ("alloc_id", "\(claim.allocationID)"),
          ("error", change.claim.problem))
      }
      // If this is lost, the call is made again.
      _ = try? await core.propose(.csiClaimChange(change))
    }
  }

  private func callController(for claim: CSIClaim, in state: StateReader) async -> CSIPluginResponse {
    do {
      guard let stored = state.csiVolumes[claim.key.volume]?.value, let operation = claim.controllerOperation else {
        throw ServerError(.notFound, "volume \"\(claim.volumeID)\" is not registered")
      }
      var request = CSIPluginRequest(operation, try await unsealed(stored, for: claim, in: state))
      (request.claim, request.index) = (claim, state.index)
      // A leader that has been replaced must not detach what its successor has attached.
      try await confirmRead(isConsistent: true)
      return await callController(request)
    } catch {
      return CSIPluginResponse(failure: CSIFailure(.transient, "\(error)"))
    }
  }

  /// The volume with its secrets, and with the mount options of the claim's job where that has any.
  func unsealed(_ stored: StoredCSIVolume, for claim: CSIClaim, in state: StateReader) async throws -> CSIVolume {
    var volume: CSIVolume = try await unsealed(stored)
    guard let allocation = state.allocation(claim.allocationID)?.value,
      let own = allocation.group?.csiMountOptions(volume: claim.volumeID, index: Int(allocation.nameIndex))
    else { return volume }
    var options: CSIMountOptions = volume.mountOptions ?? own
    if !own.fsType.isEmpty { options.fsType = own.fsType }
    if !own.mountFlags.isEmpty { options.mountFlags = own.mountFlags }
    volume.mountOptions = options
    return volume
  }
}

private final class BusyVolumes: Sendable {
  let keys: Mutex<Set<CSIVolumeKey>> = Mutex([])
}
