internal import Codec
internal import Model
internal import State

/// What the token of one identity of an allocation says.
struct IdentityClaims {
  let identity: WorkloadIdentity
  private let allocation: StoredAllocation
  private let task: JobTask?
  private let service: Service?

  /// Nil unless the allocation's job declares that identity.
  init?(_ selector: IdentitySelector, of allocation: StoredAllocation) {
    guard let group = allocation.group else { return nil }
    let task = group.tasks.first { $0.name == selector.task }
    guard task != nil || selector.task.isEmpty else { return nil }
    let services = selector.service.isEmpty ? [] : task?.services ?? group.services
    let service = services.first { $0.name == selector.service && $0.identity != nil }
    let identity = selector.service.isEmpty ? task?.allIdentities.first { $0.name == selector.name } : service?.identity
    guard var identity else { return nil }

    // A token that no task holds is signed anew for each login to Vault or Consul, so it needs no renewal.
    if identity.lacksTTL, service != nil || !identity.isExposed { identity.ttl = WorkloadIdentity.defaultTTL }
    (self.identity, self.allocation, self.task, self.service) = (identity, allocation, task, service)
  }

  private var job: Job { allocation.job.value }
  private var jobID: String { job.identityID }
  /// The task's `vault` block, if this is the identity that it logs in with.
  private var vault: Vault? { task?.vault.flatMap { service == nil && $0.identityName == identity.name ? $0 : nil } }
  private var vaultNamespace: String { vault?.namespace.flatMap { $0.isEmpty ? nil : $0 } ?? job.vaultNamespace ?? "" }

  /// The payload.
  /// - Parameter id: unique to the token.
  func claims(id: Identifier, at now: Timestamp, on node: Node, _ configuration: ServerConfiguration) -> JSONObject {
    var claims = JSONObject()
    func set(_ name: String, _ text: String?) { if let text, !text.isEmpty { claims[name] = .string(text) } }
    let serviceName = service.flatMap { service in allocation.group.map { job.claimedName(of: service, in: $0, task) } }
    let workload = serviceName ?? task?.name ?? ""
    let namespace = allocation.jobKey.namespace
    set("iss", configuration.identity.issuer)
    set(
      "sub",
      [configuration.region, namespace, jobID, allocation.groupName, workload, identity.name].joined(separator: ":"))
    let audiences = identity.audience.map(JSONValue.string)
    claims["aud"] = audiences.count > 1 ? .array(audiences) : audiences.first
    set("jti", "\(id)")
    let seconds = now.nanoseconds / 1_000_000_000
    (claims["iat"], claims["nbf"]) = (.int(seconds), .int(seconds))
    // Rounded up, so that the token is valid for all of its ttl.
    if identity.ttl > .zero { claims["exp"] = .int(((now + identity.ttl).nanoseconds - 1) / 1_000_000_000 + 1) }
    set("nomad_namespace", namespace)
    set("nomad_job_id", jobID)
    set("nomad_allocation_id", "\(allocation.id)")
    set(service == nil ? "nomad_task" : "nomad_service", workload)
    if service != nil || identity.name.hasPrefix("consul_") {
      let named = [task?.consul?.namespace, allocation.group?.consul?.namespace, job.consulNamespace]
      set("consul_namespace", named.compactMap { $0 }.first { !$0.isEmpty })
    }
    if let vault {
      set("vault_namespace", vaultNamespace)
      set("vault_role", vault.role)
      let templates = configuration.identity.vaultIdentities[vault.clusterName]?.extraClaims ?? [:]
      if !templates.isEmpty { claims["extra_claims"] = .object(extraClaims(templates, node, configuration.region)) }
    }
    return claims
  }

  private func extraClaims(_ templates: [String: String], _ node: Node, _ region: String) -> JSONObject {
    let values: [String: String] = [
      "job.region": region, "job.namespace": allocation.jobKey.namespace, "job.id": jobID,
      "job.node_pool": job.nodePool ?? "default", "group.name": allocation.groupName, "alloc.id": "\(allocation.id)",
      "task.name": task?.name ?? "", "node.id": "\(node.id)", "node.datacenter": node.datacenter,
      "node.pool": node.nodePool, "node.class": node.nodeClass, "vault.cluster": vault?.clusterName ?? "",
      "vault.namespace": vaultNamespace, "vault.role": vault?.role ?? "",
    ]
    var claims = JSONObject()
    for (name, template) in templates.sorted(by: { $0.key < $1.key }) {
      // One pass, so that a value that the job chose cannot name another.
      let pieces = template.split(separator: "${", omittingEmptySubsequences: false)
      let filled = pieces.dropFirst().map { piece -> String in
        guard let end = piece.firstIndex(of: "}"), let value = values[String(piece[..<end])] else {
          return "${" + piece
        }
        return value + piece[end...].dropFirst()
      }
      claims[name] = .string((pieces.first ?? "") + filled.joined())
    }
    return claims
  }
}
