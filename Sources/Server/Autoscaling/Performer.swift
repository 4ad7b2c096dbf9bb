internal import Autoscaler
internal import Codec
internal import Model
internal import Server
internal import State
internal import Transport

/// Carries out the core's commands.
struct Performer: Sendable {
  let server: Server
  let setup: Setup

  func perform(_ command: Command, for policy: String) async -> CommandResult {
    do {
      switch command {
      case .describe(let pool, let trial): return .pool(try await describe(pool, trial))
      case .query(let queries, let count): return .readings(await readings(queries, policy, count))
      case .scaleGroup(let job, let request):
        await server.catchUp(to: try await server.jobs.scale(job, request, namespace: job.namespace).index)
      case .record(let update): try await server.operations.record(update)
      case .drain(let node, let request): await server.catchUp(to: try await server.nodes.drain(node, request).index)
      case .purge(let node): await server.catchUp(to: try await server.nodes.purgeNode(node).index)
      case .grow(let pool, let count):
        try await confirmLeadership()
        try await provider(of: pool).grow(pool, to: count)
      case .terminate(let pool, let instance):
        try await confirmLeadership()
        try await provider(of: pool).terminate(instance, in: pool)
      }
      return .done
    } catch {
      return .failed("\(error)")
    }
  }

  private func describe(_ pool: Pool, _ trial: RemovalTrial?) async throws -> PoolStatus {
    var status = try await provider(of: pool).describe(pool)
    if let trial {
      let candidates = trial.candidates.map(\.nodeID)
      status.neededNodes = try await server.dryRuns.neededNodes(among: candidates, removing: trial.count)
    }
    return status
  }

  /// The log refuses a deposed leader, but a provider cannot tell.
  private func confirmLeadership() async throws {
    try await server.confirmRead(isConsistent: true)
    guard server.raftStatus.isLeading, !Task.isCancelled else { throw AutoscalerError("this server no longer leads") }
  }

  private func provider(of pool: Pool) throws -> any PoolProvider {
    guard let provider = setup.providers[pool.provider] else {
      throw AutoscalerError("the server's autoscaler block has no target \"\(pool.provider)\"")
    }
    return provider
  }

  /// All at once; checks with the same query get the same reading.
  private func readings(_ queries: [Query], _ policy: String, _ count: Int) async -> [Reading] {
    let firsts: [Int] = queries.indices.map { queries.firstIndex(of: queries[$0]) ?? $0 }
    let answers: [Int: Reading] = await withTaskGroup(of: (Int, Reading).self) { group in
      for index in Set(firsts) { group.addTask { (index, await reading(queries[index], policy, count)) } }
      return await group.reduce(into: [:]) { $0[$1.0] = $1.1 }
    }
    return firsts.compactMap { answers[$0] }
  }

  private func reading(_ query: Query, _ policy: String, _ count: Int) async -> Reading {
    switch query {
    case .prometheus(let query):
      return await setup.prometheus[query.source]?.reading(query, at: server.now) ?? .failed("no apm \(query.source)")
    case .allocated(let query): return query.reading(in: server.reader)
    case .usage(let query): return await usage(query)
    case .scheduler(let query):
      do {
        return try await server.dryRuns.run { dryRun, _ in
          query.reading(in: dryRun, policy: policy, count: count)
        }
      } catch {
        return .failed("failed to run the scheduler: \(error)")
      }
    }
  }

  /// A figure from some of the allocations would be wrong in an unknown direction, so every node must answer.
  private func usage(_ query: UsageQuery) async -> Reading {
    let allocations: [StoredAllocation] = query.allocations(in: server.reader)
    return await withTaskGroup(of: Result<[AllocationUsage], AutoscalerError>.self) { group in
      for (node, own) in Dictionary(grouping: allocations, by: \.nodeID) {
        group.addTask {
          do throws(RPCError) {
            return .success(try await server.clients.usage(of: own.map(\.id), on: node))
          } catch {
            return .failure(AutoscalerError("node \(own[0].nodeName) did not report its usage: \(error.message)"))
          }
        }
      }
      var usage: [Identifier: AllocationUsage] = [:]
      for await answer in group {
        switch answer {
        case .success(let reported): for used in reported { usage[used.id] = used }
        case .failure(let error):
          group.cancelAll()
          return .missing(error.description)
        }
      }
      return query.reading(of: allocations, usage)
    }
  }
}
