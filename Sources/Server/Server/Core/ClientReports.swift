internal import Codec
internal import Model
internal import Raft
internal import Replica
internal import State

/// What a client reports, on its way into the log.
enum ClientReport: Sendable {
  case events(NodeEmitEventsRequest)
  case allocations(NodeUpdateAllocationsRequest)
}

/// Most of what a server with thousands of clients writes are their reports, and most of what a write costs it costs whatever
/// is in it. So the reports that come in during a turn share an entry of the log; who sent them waits no longer for that.
extension ServerCore {
  /// Where an entry has as many changes, the next reports get another one: it must not grow too large to be taken.
  private static let changesPerEntry = 256

  func take(_ report: ClientReport, completion: @escaping Completion) { reports.append((report, completion)) }

  /// The same for who has a task to wait in.
  nonisolated func take(_ report: ClientReport) async throws(ServerError) -> Applied {
    try await proposed { core, completion in core.take(report, completion: completion) }
  }

  /// Puts the reports of this turn into the log.
  func proposeReports() {
    if reports.isEmpty { return }
    let waiting = reports
    reports = []
    var (changes, words) = (NodeStatusUpdate(), AllocationUpdateBatch())
    var (reporters, updaters): ([Completion], [Completion]) = ([], [])
    var updating: Set<Identifier> = []
    func proposeEvents() {
      propose(.nodeStatusUpdate(changes), for: reporters)
      (changes, reporters) = (NodeStatusUpdate(), [])
    }
    func proposeUpdates() {
      propose(.allocationClientUpdates(words.entry(replica.state.reader, random: &random)), for: updaters)
      (words, updaters) = (AllocationUpdateBatch(), [])
    }
    for (report, completion) in waiting {
      do throws(ServerError) {
        switch report {
        case .events(let request):
          changes.updates += try look { replica throws(ServerError) in try request.changes(in: replica.state.reader) }
          reporters.append(completion)
          if changes.updates.count >= Self.changesPerEntry { proposeEvents() }
        case .allocations(let request):
          let updates: [AllocationStatusChange] = try look { replica throws(ServerError) in
            try request.changes(in: replica.state.reader)
          }
          if updating.insert(request.nodeID).inserted, areDurable(updates) {
            let state: StateReader = committed.reader
            completion(self, .success(Applied(Changes(index: state.index, jobHealth: []), committed: Shared(state))))
            continue
          }
          look { words.add(updates, from: request.nodeID, $0.state.reader) }
          updaters.append(completion)
          if words.count >= Self.changesPerEntry { proposeUpdates() }
        }
      } catch {
        refuse(error, completion)
      }
    }
    if !reporters.isEmpty { proposeEvents() }
    if !updaters.isEmpty { proposeUpdates() }
  }

  /// Whether the log has all this already. A client that has lost its server repeats what the next one may lack.
  private func areDurable(_ updates: [AllocationStatusChange]) -> Bool {
    for update in updates {
      guard let known = look({ $0.state.reader.allocation(update.id) }), update.repeats(known.value),
        let durable = committed.reader.allocation(update.id), durable.value.modifyIndex == known.value.modifyIndex
      else { return false }

      // A higher number means that a different report may still be on its way. Only the stored number keeps that one out.
      if !known.value.isClientTerminal, update.sequence > durable.value.reportSequence { return false }
    }
    let now: UInt64 = instant().monotonic
    return !updates.isEmpty && failure == nil && look { $0.isLeading && $0.core.isSurelyLeading(at: now) }
  }

  private func propose(_ entry: LogEntry, for reporters: [Completion]) {
    propose { _ in
      entry
    } completion: { core, result in
      for reporter in reporters { reporter(core, result) }
    }
  }
}

extension AllocationStatusChange {
  fileprivate func repeats(_ known: StoredAllocation) -> Bool {
    services == nil && condition == nil && clientStatus == known.clientStatus
      && clientDescription == known.clientDescription
      && (deploymentStatus?.healthy == nil || deploymentStatus?.healthy == known.deploymentStatus?.healthy)
      && (networkStatus == nil || networkStatus == known.networkStatus) && taskStates == known.taskStates
  }
}

extension NodeEmitEventsRequest {
  /// Messages for the node's list of events, which leave its status as it is.
  fileprivate func changes(in state: StateReader) throws(ServerError) -> [NodeStatusChange] {
    let status = try NodeAuthentication.node(nodeID, secretID, in: state).value.status
    return events.map { event in
      var change = NodeStatusChange()
      change.node = nodeID
      change.status = status
      change.message = event.message
      return change
    }
  }
}

extension NodeUpdateAllocationsRequest {
  /// The answer, once the reports are committed.
  func response(after applied: ServerCore.Applied) -> NodeUpdateAllocationsResponse {
    var response: NodeUpdateAllocationsResponse = .init()
    response.index = applied.index
    for update in updates where update.sequence != 0 {
      guard let stored = applied.reader.allocation(update.id)?.value, stored.nodeID == nodeID else { continue }
      if stored.reportSequence > update.sequence {
        response.supersededBy = max(response.supersededBy, stored.reportSequence)
      }
    }
    return response
  }

  fileprivate func changes(in state: StateReader) throws(ServerError) -> [AllocationStatusChange] {
    _ = try NodeAuthentication.node(nodeID, secretID, in: state)
    return updates.compactMap { AllocationStatusChange($0, in: state) }
  }
}
