internal import Codec
internal import HTTP
internal import Model

/// Finding the one thing that a prefix of its id means.
extension APIClient {
  /// The allocation whose id begins with `prefix`.
  func allocation(prefix: String) throws -> Allocation {
    let found: [AllocationListStub] = try get(
      "/v1/allocations", ["prefix": try idPrefix(prefix, "allocation")], namespace: "*")
    let id = try only(found.map(\.id), prefix, "allocation") { id in
      found.first { $0.id == id }.map { "\($0.name)  \($0.clientStatus.rawValue)" } ?? ""
    }
    return try get("/v1/allocation/\(id)")
  }

  /// The node that has this name, or else the node whose id begins with it.
  func node(prefixOrName: String) throws -> Node {
    // Text that cannot begin an id may still be a name.
    let prefix = try? idPrefix(prefixOrName, "node")
    var found: [NodeListStub] = try prefix.map { try get("/v1/nodes", ["prefix": $0]) } ?? []

    // A name such as "db" or "a1" may begin the id of another node. A whole short id does not match by chance, and needs
    // no list of all nodes.
    if !found.contains(where: { prefix?.hasPrefix($0.id.short) == true }) {
      let all: [NodeListStub] = try get("/v1/nodes")
      let named = all.filter { $0.name == prefixOrName }
      if !named.isEmpty { found = named }
    }

    let id = try only(found.map(\.id), prefixOrName, "node") { id in found.first { $0.id == id }?.name ?? "" }
    return try get("/v1/node/\(id)")
  }

  /// The evaluation whose id begins with `prefix`.
  func evaluation(prefix: String) throws -> Evaluation {
    let found: [Evaluation] = try get("/v1/evaluations", ["prefix": try idPrefix(prefix, "evaluation")], namespace: "*")
    let id = try only(found.map(\.id), prefix, "evaluation") { id in found.first { $0.id == id }?.jobID ?? "" }
    return try get("/v1/evaluation/\(id)")
  }

  /// The deployment whose id begins with `prefix`.
  func deployment(prefix: String) throws -> Deployment {
    let found: [Deployment] = try get("/v1/deployments", ["prefix": try idPrefix(prefix, "deployment")], namespace: "*")
    let id = try only(found.map(\.id), prefix, "deployment") { id in found.first { $0.id == id }?.jobID ?? "" }
    return try get("/v1/deployment/\(id)")
  }

  /// Name and namespace of the job that `prefix` means: the job of exactly that id, or the only one that begins with it.
  func jobIdentity(prefix: String) throws -> (id: String, namespace: String) {
    // Every id begins with nothing: that is a variable that a script has not set, and no job.
    guard !prefix.isEmpty else { throw CommandFailure("The job's id is empty") }
    let found: [JobListStub]
    do {
      found = try get("/v1/jobs", ["prefix": prefix])
    } catch let error as APIError where error.status == .forbidden && settings.namespace != "*" {
      // A token may act on a job without the right to list jobs; it then has to give the whole id.
      return (prefix, settings.namespace ?? "default")
    }
    let exact = found.filter { $0.id == prefix }
    if exact.count == 1 { return (exact[0].id, exact[0].namespace) }
    let candidates = exact.isEmpty ? found : exact
    guard let first = candidates.first else { throw CommandFailure("No job(s) with prefix or ID \"\(prefix)\" found") }
    guard candidates.count == 1 else {
      let rows = candidates.map { [$0.id, $0.namespace, $0.type, $0.status] }
      throw CommandFailure(
        "Prefix matched multiple jobs\n\n" + Table.columns(["ID", "Namespace", "Type", "Status"], rows))
    }
    return (first.id, first.namespace)
  }

  private func only(
    _ ids: [Identifier], _ prefix: String, _ kind: String, describe: (Identifier) -> String
  ) throws(CommandFailure) -> Identifier {
    guard let first = ids.first else { throw CommandFailure("No \(kind)(s) with prefix or id \"\(prefix)\" found") }
    if ids.count == 1 { return first }
    if let exact = ids.first(where: { $0.description == prefix.lowercased() }) { return exact }
    let list = Printed(list: ids.prefix(20).map { "  \($0)  \(describe($0))" })
    throw CommandFailure("Prefix matched multiple \(kind)s:\n\(list)")
  }

  /// Checks that `text` can be the beginning of an id: hexadecimal digits and hyphens, at least two.
  private func idPrefix(_ text: String, _ kind: String) throws(CommandFailure) -> String {
    let allowed = text.utf8.allSatisfy {
      ($0 >= 0x30 && $0 <= 0x39) || ($0 >= 0x41 && $0 <= 0x46) || ($0 >= 0x61 && $0 <= 0x66) || $0 == 0x2d
    }
    guard allowed, !text.isEmpty else {
      throw CommandFailure("\"\(text)\" is no \(kind) id: ids are hexadecimal digits and hyphens")
    }
    guard text.utf8.count >= 2 else { throw CommandFailure("An identifier must have at least two characters") }
    return text.lowercased()
  }
}

extension Invocation {
  /// The job that `prefix` means, for a command that changes it. Whoever names a job that is gone may mean none of those that
  /// begin like it, so a terminal is asked unless -yes is given, and a script is told.
  /// - Parameter scriptsNeedYes: refuses a script's prefix without -yes.
  func jobToChange(prefix: String, scriptsNeedYes: Bool = false) throws -> (id: String, namespace: String) {
    let job = try client.jobIdentity(prefix: prefix)
    if job.id == prefix { return job }

    let missing = "No job \"\(prefix)\" found"
    let action = command.path.joined(separator: " ")
    if terminal.isInteractive, !has("yes") {
      guard confirm("\(missing). Run `\(action)` on \"\(job.id)\"? [y/N] ", terminal) else {
        throw CommandFailure("Job \"\(job.id)\" is unchanged")
      }
      return job
    }

    if scriptsNeedYes, !has("yes") {
      throw CommandFailure("\(missing); to run `\(action)` on \"\(job.id)\", give its whole id, or -yes")
    }
    terminal.printError("Warning: no job \"\(prefix)\" found; using \"\(job.id)\", whose ID begins with it")
    return job
  }
}
