import Testing

/// Accepted means acted on: every field of a job is read by code that runs jobs or refuses them, or is listed here.
///
/// A field counts as read when a file of those modules has `.field` and also names the type or a property that leads to it.
/// Parsing, defaults, validation and display don't count.
@Suite struct JobFieldTests {
  private static let actingModules = [
    "Node", "Core/Model/Mesh", "Core/Reconciler", "Core/Replica", "Core/Scheduler", "Core/State", "Server/Server",
  ]

  /// Types whose blocks are refused as a whole, with a text of the refusal.
  private static let refusedBlocks: [String: String] = [
    "ConsulTransparentProxy": "\"transparent_proxy\"", "ConsulGatewayTLSSDSConfig": "\"sds\"",
    "ConsulHTTPHeaderModifiers": "\"request_headers\"",
  ]

  /// Fields that none of the acting modules reads, and why that is right.
  private static let exceptions: [(fields: String, reason: String)] = [
    (
      "Job.ui JobUI.description JobUI.links JobUILink.label JobUILink.url JobVersionTag.description",
      "text for people, which the API returns"
    ),
    ("ScalingPolicy.policy", "opaque data that the API returns to an autoscaler"),
    ("JobTask.actions Action.command Action.args", "run by a route of the API"),
    (
      "Multiregion.overridden MultiregionOverridden.groups MultiregionOverridden.datacenters MultiregionOverridden.nodePool "
        + "MultiregionOverridden.meta MultiregionRegion.count MultiregionRegion.datacenters MultiregionRegion.nodePool "
        + "MultiregionRegion.meta", "read through Job.regional and Job.withoutRegionalValues"
    ),
    ("TaskCSIPluginConfig.type", "read through isController and isNode"),
    ("PeriodicConfig.enabled PeriodicConfig.specs", "read through Job.isPeriodic and PeriodicConfig.schedule"),
    ("MigrateStrategy.overlap", "read through Job.allowsOverlap"),
    ("EphemeralDisk.required", "read through Job.requiresDisks"),
    ("VolumeRequest.isInterchangeable", "read through Job.claimedVolumes"),
    ("Checkpoint.attempts", "read through CheckpointRule.attempts"),
    ("PeriodicConfig.specType", "validation allows one value"),
    (
      "Template.vaultGrace ServiceCheck.advertise Service.ignoredID ServiceCheck.ignoredID",
      "validation warns that it has no effect; it has none in Nomad either"
    ),
    ("Vault.policies", "validation warns that it has no effect, as in Nomad"),
    ("JobTask.scalingPolicies", "validation warns that it has no effect"),
    ("Vault.cluster", "read through Vault.clusterName"),
    ("TaskSecret.env WorkloadIdentity.serviceName", "validation refuses them in a task"),
    ("TaskArtifact.chown", "fetched files always belong to the task's user"),
    ("Service.cluster Consul.cluster Consul.namespace", "read through TaskGroup.consulCluster and Job.consulNamespace"),
  ]

  @Test func everyFieldOfAJobIsActedOnOrRefused() throws {
    let sources = sourcesFolder()
    let model = try swiftFiles(under: sources + "/Core/Model").map(contents)
    let acting = try Self.actingModules.flatMap { swiftFiles(under: sources + "/" + $0) }.map(contents)
    let unread = Self.unreadFields(model: model, acting: acting)
    let excepted = Self.exceptions.flatMap { $0.fields.split(separator: " ").map(String.init) }
    #expect(unread.subtracting(excepted).sorted() == [], "act on these fields, or refuse them by name")
    for (type, text) in Self.refusedBlocks {
      #expect(
        acting.contains { $0.contains("struct Unsupported") && $0.contains(text) }, "\(type) is not refused")
    }
    let types = Self.records(in: model)
    for name in excepted {
      let parts = name.split(separator: ".").map(String.init)
      #expect(types[parts[0]]?.contains { $0.name == parts[1] } == true, "\(name) does not exist")
    }
  }

  @Test func aFieldThatIsOnlyParsedIsNoticed() {
    let model = """
      public struct Job: Record {
        @Indirect public var wait: WaitConfig?
        public var once = false
      }
      public struct WaitConfig: Record {
        public var min: Nanoseconds?
        public var max: Nanoseconds?
      }
      """
    let acting = ["sleep(job.wait?.min)  // job.once", "let most = Int.max"]
    #expect(Self.unreadFields(model: [model], acting: acting) == ["Job.once", "WaitConfig.max"])
  }

  private static func unreadFields(model: [String], acting: [String]) -> Set<String> {
    let types = records(in: model)
    let files = acting.map(words)
    var owners: [String: Set<String>] = ["Job": ["job"], "TaskGroup": ["group", ".group"]]
    var pending = ["Job", "TaskGroup"]
    while let type = pending.popLast() {
      for field in types[type] ?? [] {
        for inner in field.types where types[inner] != nil && refusedBlocks[inner] == nil {
          if owners[inner] == nil { pending.append(inner) }
          owners[inner, default: [inner]].formUnion([field.name, "." + field.name, String(field.name.dropLast())])
        }
      }
    }
    var unread: Set<String> = []
    for (type, names) in owners {
      for field in types[type] ?? []
      where !files.contains(where: { $0.contains("." + field.name) && !$0.isDisjoint(with: names) }) {
        unread.insert("\(type).\(field.name)")
      }
    }
    return unread
  }

  /// The stored properties of each record, with the words of their types.
  private static func records(in sources: [String]) -> [String: [(name: String, types: Set<String>)]] {
    var types: [String: [(name: String, types: Set<String>)]] = [:]
    var current: String?
    for line in sources.flatMap({ $0.split(separator: "\n") }) {
      let parts = line.split { " :`".contains($0) }.map(String.init).drop { $0.hasPrefix("@") }
      guard let name = parts.dropFirst(2).first else {
        if line == "}" { current = nil }
        continue
      }
      if line.hasPrefix("public struct "), line.contains("Record") { current = name }
      guard let current, parts.starts(with: ["public", "var"]), !line.contains("{") else { continue }
      types[current, default: []].append((name, words(parts.dropFirst(3).joined(separator: " "))))
    }
    return types
  }

  /// The identifiers outside of comments; one that follows a dot keeps it.
  private static func words(_ source: String) -> Set<String> {
    var found: Set<String> = []
    for line in source.utf8.split(separator: UInt8(ascii: "\n")) {
      var word: [UInt8] = []
      var previous: UInt8 = 0
      for byte in Array(line) + [UInt8(ascii: " ")] {
        if byte == UInt8(ascii: "/"), previous == byte { break }
        previous = byte
        if (0x61...0x7A).contains(byte | 0x20) || (0x30...0x39).contains(byte) {
          word.append(byte)
        } else {
          found.insert(String(decoding: word, as: UTF8.self))
          word = byte == UInt8(ascii: ".") ? [byte] : []
        }
      }
    }
    return found
  }
}
