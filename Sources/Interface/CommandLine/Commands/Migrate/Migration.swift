internal import Codec
internal import HTTP
internal import Model

/// Writes an inventory into this cluster, each object after those that it refers to. A refused object does not stop the others.
struct Migration {
  let target: APIClient
  let isDryRun: Bool
  let overwrites: Bool
  let stopsJobs: Bool
  /// Is told each result as it comes.
  let report: (MigrationResult) -> Void
  private(set) var results: [MigrationResult] = []

  init(
    target: APIClient, isDryRun: Bool, overwrites: Bool, stopsJobs: Bool, report: @escaping (MigrationResult) -> Void
  ) {
    (self.target, self.isDryRun, self.overwrites, self.stopsJobs, self.report) = (
      target, isDryRun, overwrites, stopsJobs, report
    )
  }

  var summary: String {
    let counts: [String] = MigrationResult.Status.allCases.compactMap { status in
      let count: Int = results.count { $0.status == status }
      return count == 0 ? nil : "\(count) \(status.rawValue)"
    }
    return (isDryRun ? "Dry run, nothing was changed: " : "Done: ")
      + (counts.isEmpty ? "nothing found" : counts.joined(separator: ", "))
  }

  /// - Throws: only if the cluster cannot be asked.
  mutating func copy(_ inventory: MigrationInventory) throws {
    for pool in inventory.pools { try copy(pool) }
    for namespace in inventory.namespaces { try copy(namespace) }
    let hasACLs: Bool =
      try !inventory.policies.isEmpty && target.unlessACLsAreOff("/v1/acl/auth-methods") as JSONValue? != nil
    for policy in inventory.policies { try copy(policy, hasACLs: hasACLs) }
    for role in inventory.roles { try copy(role, hasACLs: hasACLs) }
    for variable in inventory.variables { try copy(variable) }
    for job in inventory.jobs { try record("job", job.id, in: job.namespace) { try $0.copy(job, &$1) } }
  }

  /// Whether a dry run has left out an object that a real one would have created by now.
  func isPending(_ kind: String, _ name: String) -> Bool {
    results.contains { $0.status == .wouldCopy && $0.kind == kind && $0.name == name }
  }

  /// Decides about an object by what is here already, and writes it unless this is a dry run.
  /// - Parameter isSame: nil if there is no such object here.
  func settle(_ result: inout MigrationResult, isSame: Bool?, write: () throws -> Void) throws {
    if isSame == true { return result.status = .unchanged }
    guard isSame == nil || overwrites else {
      result.obstacles.append("it exists here and differs: -overwrite replaces it")
      return result.status = .kept
    }
    if !isDryRun { try write() }
    result.status = isDryRun ? .wouldCopy : .copied
  }

  private mutating func record(
    _ kind: String, _ name: String, in namespace: String = "", _ work: (Migration, inout MigrationResult) throws -> Void
  ) throws {
    var result = MigrationResult(kind: kind, namespace: namespace, name: name)
    do {
      try work(self, &result)
    } catch let error as APIError where error.status.rawValue < 500 {
      result.refuse(error)
    } catch {
      throw CommandFailure("Error copying \(kind) \(name): \(error). Run the command again to continue")
    }
    results.append(result)
    report(result)
  }

  private mutating func copy(_ given: NodePool) throws {
    let path: String = "/v1/node/pool/\(given.name.pathEncoded)"
    try record("node pool", given.name) { migration, result in
      let old: NodePool? = try migration.target.optional(path)
      var pool: NodePool = given
      (pool.createIndex, pool.modifyIndex) = (old?.createIndex ?? 0, old?.modifyIndex ?? 0)
      // A node that joins a pool creates it without any settings.
      let isBare: Bool =
        old.map { $0.description.isEmpty && $0.meta.isEmpty && $0.schedulerConfiguration == nil } ?? true
      try migration.settle(&result, isSame: old == pool ? true : isBare ? nil : false) {
        try migration.target.send(path, body: pool)
      }
    }
  }

  private mutating func copy(_ given: Namespace) throws {
    let path: String = "/v1/namespace/\(given.name.pathEncoded)"
    try record("namespace", given.name) { migration, result in
      let old: Namespace? = try migration.target.optional(path)
      var namespace: Namespace = given
      (namespace.createIndex, namespace.modifyIndex) = (old?.createIndex ?? 0, old?.modifyIndex ?? 0)
      if !namespace.quota.isEmpty {
        result.notes.append("its quota \"\(namespace.quota)\" is left out: Serai has no quotas")
        namespace.quota = ""
      }
      let isUntouched: Bool = old.map { $0.name == "default" && $0.createIndex == $0.modifyIndex } ?? true
      try migration.settle(&result, isSame: old == namespace ? true : isUntouched ? nil : false) {
        try migration.target.send(path, body: namespace)
      }
    }
  }

  private static let withoutACLs: String = "this cluster has ACLs off: set acl { enabled = true } and run this again"

  private mutating func copy(_ policy: ACLPolicy, hasACLs: Bool) throws {
    let path: String = "/v1/acl/policy/\(policy.name.pathEncoded)"
    try record("ACL policy", policy.name) { migration, result in
      guard hasACLs else { return result.obstacles.append(Self.withoutACLs) }
      if policy.name == "anonymous" { result.notes.append("it applies to every request without a token") }
      let old: ACLPolicy? = try migration.target.optional(path)
      let isSame: Bool? = old.map {
        $0.rules == policy.rules && $0.description == policy.description
          && $0.jobACL ?? JobACL() == policy.jobACL ?? JobACL()
      }
      try migration.settle(&result, isSame: isSame) { try migration.target.send(path, body: policy) }
    }
  }

  private mutating func copy(_ given: ACLRole, hasACLs: Bool) throws {
    try record("ACL role", given.name) { migration, result in
      guard hasACLs else { return result.obstacles.append(Self.withoutACLs) }
      let old: ACLRole? = try migration.target.optional("/v1/acl/role/name/\(given.name.pathEncoded)")
      var role: ACLRole = given
      role.id = old?.id ?? .none
      let isSame: Bool? = old.map {
        $0.description == role.description && Set($0.policies.map(\.name)) == Set(role.policies.map(\.name))
      }
      try migration.settle(&result, isSame: isSame) {
        try migration.target.send("/v1/acl/role" + (old.map { "/\($0.id)" } ?? ""), body: role)
      }
    }
  }

  private mutating func copy(_ given: Variable) throws {
    // A lock without items is its holder's to take again.
    guard !given.items.isEmpty else { return }
    let path: String = MigrationInventory.variablePath(given.path)
    try record("variable", given.path, in: given.namespace) { migration, result in
      if given.lock != nil { result.notes.append("its lock is left out") }
      let old: Variable? = try migration.target.optional(path, namespace: given.namespace)
      var variable = Variable()
      (variable.namespace, variable.path, variable.items) = (given.namespace, given.path, given.items)
      try migration.settle(&result, isSame: old.map { $0.items == given.items }) {
        do {
          let _: JSONValue = try migration.target.put(
            path, ["cas": "\(old?.modifyIndex ?? 0)"], body: variable, namespace: given.namespace)
        } catch let error as APIError where error.status == .conflict {
          // That answer holds the variable's items, which must not be printed.
          throw CommandFailure("it is locked, or was changed meanwhile")
        }
      }
    }
  }
}
