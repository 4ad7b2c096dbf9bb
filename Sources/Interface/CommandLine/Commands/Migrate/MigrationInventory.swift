internal import Codec
internal import Model

/// All that a migration takes from the old cluster. It is read completely, with GET requests only, before anything is written.
struct MigrationInventory {
  /// A job as its cluster's API returns it.
  struct SourceJob {
    let namespace: String
    let id: String
    let json: [UInt8]
    let submission: JobSubmission?
  }

  private(set) var namespaces: [Namespace] = []
  private(set) var pools: [NodePool] = []
  private(set) var policies: [ACLPolicy] = []
  private(set) var roles: [ACLRole] = []
  private(set) var variables: [Variable] = []
  private(set) var jobs: [SourceJob] = []
  private(set) var warnings: [String] = []

  /// - Parameters:
  ///   - namespace: the only one to read; nil or `*` for all.
  ///   - wanted: the only jobs to read; empty for all.
  init(reading source: APIClient, namespace: String?, jobs wanted: [String]) throws {
    let scope: String = namespace ?? "*"
    try readACLs(source)
    namespaces = (try source.get("/v1/namespaces") as [Namespace]).filter { scope == "*" || $0.name == scope }
    guard scope == "*" || !namespaces.isEmpty else { throw CommandFailure("it has no namespace \"\(scope)\"") }
    // Versions before 1.6 have no node pools, and those before 1.4 no variables.
    pools = (try source.optional("/v1/node/pools") as [NodePool]? ?? []).filter {
      !["all", "default"].contains($0.name)
    }
    for stub in try source.optional("/v1/vars", namespace: scope) as [JSONValue]? ?? [] {
      let path: String = Self.variablePath(stub["Path"]?.stringValue ?? "")
      // Here and below: what was deleted since it was listed is left out.
      if let variable: Variable = try source.optional(path, namespace: stub["Namespace"]?.stringValue) {
        variables.append(variable)
      }
    }
    try readJobs(source, in: scope, wanted)
  }

  static func variablePath(_ path: String) -> String {
    "/v1/var/"
      + path.split(separator: "/", omittingEmptySubsequences: false).map { String($0).pathEncoded }.joined(
        separator: "/")
  }

  private mutating func readACLs(_ source: APIClient) throws {
    guard let stubs: [JSONValue] = try source.unlessACLsAreOff("/v1/acl/policies") else { return }
    let token: JSONValue? = try? source.get("/v1/acl/token/self")
    if token?["Type"] != "management" {
      warnings.append("without a management token, Nomad's lists silently leave out what the token may not read")
    }
    policies = try stubs.compactMap {
      try source.optional("/v1/acl/policy/\(($0["Name"]?.stringValue ?? "").pathEncoded)")
    }
    roles = try source.optional("/v1/acl/roles") ?? []
  }

  private mutating func readJobs(_ source: APIClient, in scope: String, _ wanted: [String]) throws {
    for stub in try source.get("/v1/jobs", namespace: scope) as [JSONValue] {
      guard let id = stub["ID"]?.stringValue, wanted.isEmpty || wanted.contains(id) else { continue }
      // Periodic launches and dispatches belong to their parent, which makes its own here.
      guard stub["ParentID"]?.stringValue?.isEmpty ?? true else { continue }
      let (namespace, path) = (stub["Namespace"]?.stringValue ?? "default", "/v1/job/\(id.pathEncoded)")
      guard let job: JSONValue = try source.optional(path, namespace: namespace) else { continue }
      // The source text is a convenience for `job inspect -hcl`; older versions and some jobs have none.
      let submission: JobSubmission? = try? source.optional(
        path + "/submission", ["version": "\(job["Version"]?.integer(in: 0...Int.max) ?? 0)"], namespace: namespace)
      jobs.append(SourceJob(namespace: namespace, id: id, json: JSON.encode(job), submission: submission))
    }
    if let missing = wanted.first(where: { id in !jobs.contains { $0.id == id } }) {
      throw CommandFailure("it has no job \"\(missing)\" other than a launch of another job")
    }
  }
}

extension APIClient {
  /// The answer of a GET below `/v1/acl`; nil if the cluster has ACLs off.
  func unlessACLsAreOff<T: FieldValue>(_ path: String) throws -> T? {
    do {
      return try get(path) as T
    } catch let error as APIError where error.text.contains("ACL support disabled") {
      return nil
    }
  }
}
