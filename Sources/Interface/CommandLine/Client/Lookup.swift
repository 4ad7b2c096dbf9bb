internal import Codec
internal import HTTP
internal import Model

/// Asks the agent for the objects that an argument may mean. `resolve` chooses among them.
extension Invocation {
  func job(_ text: String, _ intent: Intent) throws -> (id: String, namespace: String) {
    try requireText(text, kind: "job")
    let found: [JobListStub]
    do {
      found = try client.get("/v1/jobs", ["prefix": text])
    } catch let error as APIError where error.status == .forbidden && settings.namespace != "*" {
      // A token may act on a job without the right to list jobs; it then has to give the whole id.
      return (text, settings.namespace ?? "default")
    }
    let job = try resolve(text, intent, kind: "job", among: found) {
      Naming(name: $0.id, detail: "\($0.namespace)  \($0.type)  \($0.status)")
    }
    return (job.id, job.namespace)
  }

  func allocation(_ text: String, _ intent: Intent) throws -> Allocation {
    let stub: AllocationListStub = try identified(by: text, intent, kind: "allocation") {
      Naming(id: "\($0.id)", detail: "\($0.name)  \($0.clientStatus.rawValue)")
    }
    return try client.get("/v1/allocation/\(stub.id)")
  }

  func evaluation(_ text: String, _ intent: Intent) throws -> Evaluation {
    let listed: Evaluation = try identified(by: text, intent, kind: "evaluation") {
      Naming(id: "\($0.id)", detail: $0.jobID)
    }
    return try client.get("/v1/evaluation/\(listed.id)")
  }

  func deployment(_ text: String, _ intent: Intent) throws -> Deployment {
    let listed: Deployment = try identified(by: text, intent, kind: "deployment") {
      Naming(id: "\($0.id)", detail: $0.jobID)
    }
    return try client.get("/v1/deployment/\(listed.id)")
  }

  func node(_ text: String, _ intent: Intent) throws -> Node {
    // Text that cannot begin an id may still be a name.
    let prefix = try? idPrefix(text, "node")
    var found: [NodeListStub] = try prefix.map { try client.get("/v1/nodes", ["prefix": $0]) } ?? []

    // A node that is identified needs no list of all nodes.
    if !found.contains(where: { $0.naming.isIdentified(by: text) }) {
      let all: [NodeListStub] = try client.get("/v1/nodes")
      let named = all.filter { $0.name == text }
      if !named.isEmpty { found = named }
    }
    return try client.get("/v1/node/\(try resolve(text, intent, kind: "node", among: found, naming: \.naming).id)")
  }

  /// A whole ID needs no right to read nodes.
  func nodeID(_ text: String, _ intent: Intent) throws -> Identifier {
    if let id = Identifier(text), !id.isNone { return id }
    return try node(text, intent).id
  }

  func hostVolume(
    _ text: String, _ intent: Intent, namespace: String? = nil, on node: Identifier? = nil
  ) throws -> DynamicHostVolume {
    let found = try hostVolumes(matching: text, namespace: namespace).filter { node == nil || $0.nodeID == node }
    return try resolve(text, intent, kind: "volume", among: found) {
      Naming(id: "\($0.id)", name: $0.name, detail: "\($0.namespace)  node \($0.nodeID.short)")
    }
  }

  /// The volumes whose id or name begins with a text.
  func hostVolumes(matching prefix: String, namespace: String? = nil) throws -> [DynamicHostVolume] {
    try client.get("/v1/volumes", ["type": "host", "prefix": prefix], namespace: namespace)
  }

  func csiVolume(_ text: String, _ intent: Intent) throws -> CSIVolumeListStub {
    let found: [CSIVolumeListStub] = try client.get("/v1/volumes", ["type": "csi", "prefix": text])
    return try resolve(text, intent, kind: "volume", among: found) { Naming(name: $0.id, detail: $0.namespace) }
  }

  /// Returns the plugin's ID.
  func csiPlugin(_ text: String, _ intent: Intent) throws -> String {
    let found: [CSIPlugin] = try client.get("/v1/plugins", ["type": "csi", "prefix": text])
    return try resolve(text, intent, kind: "plugin", among: found) { Naming(name: $0.id) }.id
  }

  /// Fails if the agent has nothing at `path`. For the requests that the API, like Nomad's, takes for a name that nothing has.
  /// - Parameter listing: the command that shows what exists.
  func requireExisting(_ kind: String, _ name: String, at path: String, listing: String) throws {
    do {
      _ = try client.raw(path)
    } catch let error as APIError {
      // Another refusal is left to the change itself: a token may delete a variable that it cannot read.
      guard error.status == .notFound else { return }
      throw CommandFailure("There is no \(kind) \"\(name)\": see `\(Help.program) \(listing)\(scopeFlags)`")
    }
  }

  func requirePolicy(_ name: String) throws {
    try requireExisting("policy", name, at: "/v1/acl/policy/\(name.pathEncoded)", listing: "acl policy list")
  }

  /// Returns an object that has only a UUID, as the list of its kind has it.
  private func identified<Object: FieldValue>(
    by text: String, _ intent: Intent, kind: String, naming: (Object) -> Naming
  ) throws -> Object {
    let found: [Object] = try client.get("/v1/\(kind)s", ["prefix": try idPrefix(text, kind)], namespace: "*")
    return try resolve(text, intent, kind: kind, among: found, naming: naming)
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

extension NodeListStub {
  var naming: Naming { Naming(id: "\(id)", name: name) }
}
