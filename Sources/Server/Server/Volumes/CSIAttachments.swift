internal import Async
internal import Codec
internal import Locks
internal import Log
internal import Model
internal import State

/// The leader has controllers attach and detach volumes, as the claims in the state ask for.
///
/// Nothing is remembered but the claims, so a new leader goes on where the last one stopped. One task works on each
/// volume, since the specification allows one call at a time.
extension CSIEndpoints {
  func keepAttachingCSIVolumes() async {
    let busy = BusyVolumes()
    await withDiscardingTaskGroup { group in
      while !Task.isCancelled {
        let mark: TableMark = mark(of: .csiClaims)
        let waiting = Set(reader.csiClaims.lazy.filter { $0.value.value.controllerOperation != nil }.map(\.key.volume))
        for volume in waiting where busy.keys.withLock({ $0.insert(volume).inserted }) {
          group.addTask {
            // Looking and leaving under one lock, so that a claim that comes in between finds a task or gets a new one.
            repeat {
              await attachAndDetach(volume)
            } while !Task.isCancelled
              && busy.keys.withLock({ !reader.waitingClaims(on: volume).isEmpty || $0.remove(volume) == nil })
          }
        }
        await waitForChange(since: mark)
      }
    }
  }

  private func attachAndDetach(_ volume: CSIVolumeKey) async {
    struct Step: Hashable {
      let allocation: Identifier
      let state: CSIClaimState
    }
    var retries: [Step: (backoff: Backoff, due: ContinuousClock.Instant)] = [:]
    while !Task.isCancelled {
      let (state, now) = (reader, ContinuousClock.now)
      let waiting: [(claim: CSIClaim, step: Step)] = state.waitingClaims(on: volume).map {
        ($0, Step(allocation: $0.allocationID, state: $0.state))
      }
      guard let next = waiting.map({ retries[$0.step]?.due ?? now }).min() else { return }
      guard let (claim, step) = waiting.first(where: { retries[$0.step]?.due ?? now <= now }) else {
        await waitForChange(
          since: TableMark(.csiClaims, in: state), for: Nanoseconds(Int64((next - now) / .nanoseconds(1))))
        continue
      }
      let response: CSIPluginResponse = await callController(for: claim, in: state)
      if Task.isCancelled { return }
      var backoff: Backoff = retries[step]?.backoff ?? Backoff(limit: .seconds(16), jitter: false)
      let due: ContinuousClock.Instant = .now + backoff.next()
      retries[step] = (backoff, due)
      guard let change = claim.change(after: response, attempts: backoff.attempts) else { continue }
      if change.event == .failed {
        logger.warn(
          "a CSI controller call failed",
          ["volume": volume.id, "alloc_id": "\(claim.allocationID)", "error": change.claim.problem])
      }
      do throws(ServerError) { _ = try await core.propose(.csiClaimChange(change)) } catch {
        logger.debug("failed to record a CSI call, repeating it", ["volume": volume.id, "error": error.message])
      }
    }
  }

  private func callController(for claim: CSIClaim, in state: StateReader) async -> CSIPluginResponse {
    do {
      guard let stored = state.csiVolumes[claim.key.volume]?.value, let operation = claim.controllerOperation else {
        throw ServerError(.notFound, "volume \"\(claim.volumeID)\" is not registered")
      }

      // The last claim on the attachment has it detached.
      if operation == .detachVolume, state.sharesAttachment(claim) { return CSIPluginResponse() }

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

extension StateReader {
  fileprivate func waitingClaims(on volume: CSIVolumeKey) -> [CSIClaim] {
    csiClaims(on: volume).filter { $0.controllerOperation != nil }
  }
}

private final class BusyVolumes: Sendable {
  let keys: Mutex<Set<CSIVolumeKey>> = Mutex([])
}
