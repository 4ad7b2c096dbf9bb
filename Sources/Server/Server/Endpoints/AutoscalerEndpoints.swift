public import Codec
public import Model
public import State
internal import Synchronization
public import Transport

/// What the autoscaler, which runs beside the server, needs of it.
extension Server {
  /// Commits an event of a cluster policy.
  public func record(_ update: ClusterScalingUpdate) async throws(ServerError) {
    await catchUp(to: try await core.propose(.clusterScaling(update)).index)
  }

  /// A copy of the state that the scheduler works on.
  public var schedulingState: State { get async { await core.currentState } }

  /// Has a node measure some of its allocations, which takes a second.
  public func usage(of allocations: [Identifier], on node: Identifier) async throws(RPCError) -> [AllocationUsage] {
    var request: AllocationUsageRequest = AllocationUsageRequest()
    request.allocations = allocations
    let response: AllocationUsageResponse = try await call(
      node: node, AllocationUsageRequest.method, request, timeout: .seconds(10))
    return response.usage
  }

  /// The autoscaler; nil unless it is enabled.
  public var autoscaler: (any AttachedAutoscaler)? {
    get { attachedAutoscaler.withLock { $0 } }
    set { attachedAutoscaler.withLock { $0 = newValue } }
  }
}

/// What a server's requests need of the autoscaler.
public protocol AttachedAutoscaler: Sendable {
  /// Where every policy stands; none unless this server leads.
  var statuses: [AutoscalerPolicyStatus] { get async }
  /// Why policies of this job will not be followed, one sentence each.
  func warnings(about job: Job) -> [String]
}
