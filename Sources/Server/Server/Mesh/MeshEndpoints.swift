internal import Codec
internal import Model
internal import State
internal import TLS

/// What clients without Consul ask about the mesh.
public struct MeshEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let keyring: Keyring

  func joinMesh(_ request: NodeMeshRequest) async throws -> MeshTrust {
    try await confirmRead(isConsistent: false)
    _ = try await activeMeshAuthority()
    return meshTrust(reader)
  }

  func watchMesh(_ request: NodeMeshRequest) async -> MeshTrust {
    let deadline = now + min(max(request.wait, .zero), .minutes(5))
    let state = await reader(watching: [.table(.meshAuthorities)], deadline: deadline) {
      self.meshVersion($0) != request.version
    }
    return meshTrust(state)
  }

  /// The lowest bit is the default intention, which changes with a server's configuration and not with the log.
  private func meshVersion(_ state: StateReader) -> UInt64 {
    max(state.index(of: .meshAuthorities), state.restoredAt) << 1
      | (allowsCallsByDefault ? 1 : 0)
  }

  private func meshTrust(_ state: StateReader) -> MeshTrust {
    var trust = MeshTrust()
    (trust.version, trust.roots, trust.allowsByDefault) = (
      meshVersion(state), state.meshRoots, allowsCallsByDefault
    )
    return trust
  }

  /// Signs a certificate for a service of an allocation that runs on the asking node.
  func signMeshCertificate(_ request: NodeMeshCertificateRequest) async throws -> SignedMeshCertificate {
    // A new leader may not have applied the allocation yet.
    try await confirmRead(isConsistent: false)
    guard let allocation = reader.allocation(request.allocationID)?.value, allocation.nodeID == request.nodeID,
      !allocation.isClientTerminal
    else { throw ServerError(.conflict, "allocation \(request.allocationID) has ended or is not on this node") }
    let datacenter = reader.node(allocation.nodeID)?.value.datacenter ?? ""
    guard let role = allocation.meshRoles(datacenter: datacenter)[Name(request.service)] else {
      throw ServerError(
        .permissionDenied,
        "allocation \(allocation.id) has no service \"\(request.service.prefix(255))\" with a connect block; "
          + "a name may use the variables of the job and the allocation, and of the node only its datacenter")
    }
    guard ServiceIdentity.isValidName(request.service) else {
      throw ServerError(.invalid, "the name of a service in the mesh has \(ServiceIdentity.nameRule): rename it")
    }
    guard
      reader.isMeshNameOpen(request.service, to: allocation.jobKey.namespace, enforcesACLs: configuration.acl.isEnabled)
    else {
      throw ServerError(.permissionDenied, Namespace.refusal(ofName: request.service))
    }
    return try await sign(request.publicKey, for: request.service, as: role)
  }

  private func sign(_ key: String, for service: String, as role: MeshRole) async throws(ServerError)
    -> SignedMeshCertificate
  {
    let (authority, signer) = try await activeMeshAuthority()
    let state = reader
    var signed = SignedMeshCertificate()
    (signed.lifetime, signed.rootID) = (configuration.mesh.certificateLifetime, authority.id.description)
    signed.version = meshVersion(state)
    var subject = CertificateSubject(
      commonName: String(service.prefix(64)), days: 0, now: Int(now.nanoseconds / 1_000_000_000))
    subject.seconds = Int(signed.lifetime.count / 1_000_000_000)
    subject.uris = [
      ServiceIdentity(trustDomain: authority.trustDomain, datacenter: configuration.region, service: service).uri
    ]
    // Callers outside the mesh verify an ingress gateway by this name.
    if role == .ingress { subject.dnsNames = ["*.ingress.consul"] }
    do throws(TLSError) {
      signed.chain = String(decoding: try signer.sign(publicKey: Array(key.utf8), as: subject), as: UTF8.self)
    } catch {
      throw ServerError(.invalid, "\(error)")
    }
    // A few links reach every root that a peer may still have as its newest; TLS libraries bound a chain's length.
    signed.chain += state.meshAuthoritiesByAge.dropLast().prefix(3).map(\.crossCertificate).prefix { !$0.isEmpty }
      .joined()
    return signed
  }

}

extension StoredAllocation {
  /// The names that it may have certificates for: its services in the mesh, those behind its terminating gateways, and
  /// the callers of what it uses.
  fileprivate func meshRoles(datacenter: String) -> [Name: MeshRole] {
    guard let group else { return [:] }
    let values: [String: String] = [
      "NOMAD_ALLOC_ID": "\(id)", "NOMAD_SHORT_ALLOC_ID": String("\(id)".prefix(8)),
      "NOMAD_ALLOC_INDEX": "\(nameIndex)", "NOMAD_DC": datacenter, "node.datacenter": datacenter,
    ]
    var roles: [Name: MeshRole] = [:]
    for var service in group.services {
      guard let role = service.meshRole, !service.isPrivate else { continue }
      for name in [service.name] + service.linkedServices {
        service.name = name
        roles[Name(job.value.claimedName(of: service, in: group, nil, others: values))] = role
      }
    }

    // Variables can spell any name, so private names follow from `private` and `uses` alone.
    roles = roles.filter { PrivateName(parsing: $0.key.text) == nil }
    let offered = group.services.compactMap(\.privateName).map { PrivateName($0, in: jobKey.namespace).description }
    let used = group.uses.map { PrivateName($0, in: jobKey.namespace).caller }
    for name in offered + used { roles[Name(name)] = .sidecar }
    return roles
  }
}
