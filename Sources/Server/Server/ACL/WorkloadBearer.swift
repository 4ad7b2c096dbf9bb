internal import Codec
internal import JWT
internal import Model
internal import State

extension ACLEndpoints {
  /// The workload that a signed identity stands for.
  /// - Throws: `.permissionDenied` with the cause if the identity is not valid.
  func workload(ofBearer jwt: String) async throws(ServerError) -> Workload {
    if let workload = try? verifiedWorkload(jwt), reader.allocation(workload.allocationID) != nil { return workload }
    // The key or the allocation may be newer than this server's state. Without a leader, the state decides as it is.
    if !raftStatus.isLeading { try? await confirmRead(isConsistent: false) }
    do throws(JWTError) { return try verifiedWorkload(jwt) } catch {
      throw ServerError(.permissionDenied, "invalid workload identity: \(error)")
    }
  }

  private func verifiedWorkload(_ jwt: String) throws(JWTError) -> Workload {
    let claims = try identities.verifySigned(jwt, audience: WorkloadIdentity.clusterAudience)
    guard let id = claims["nomad_allocation_id"]?.stringValue.flatMap({ Identifier($0) }) else {
      throw .missingClaim("nomad_allocation_id")
    }
    var workload = Workload()
    workload.allocationID = id
    workload.namespace = claims["nomad_namespace"]?.stringValue ?? ""
    workload.jobID = claims["nomad_job_id"]?.stringValue ?? ""
    workload.task = claims["nomad_task"]?.stringValue ?? ""
    // An allocation that is not there has ended, which the caller finds out.
    workload.group = reader.allocation(id)?.value.groupName ?? ""
    workload.expirationTime = claims["exp"]?.seconds.map { Timestamp(nanoseconds: $0.count) }
    return workload
  }
}
