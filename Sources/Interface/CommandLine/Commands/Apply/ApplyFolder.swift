internal import ACL
internal import Codec
internal import HCL
internal import Linux
internal import Model

/// What the files of a folder say, read by the parsers of the single commands. No agent is asked.
struct ApplyFolder {
  /// Something that a file describes.
  struct Entry<Value> {
    let path: String
    let value: Value
  }

  private(set) var quotas: [Entry<QuotaSpec>] = []
  private(set) var pools: [Entry<NodePool>] = []
  private(set) var namespaces: [Entry<NamespaceSpecification>] = []
  private(set) var policies: [Entry<ACLPolicy>] = []
  private(set) var hostVolumes: [Entry<DynamicHostVolume>] = []
  private(set) var csiVolumes: [Entry<CSIVolume>] = []
  private(set) var jobs: [Entry<(job: Job, submission: JobSubmission)>] = []
  /// Files that might have been specifications, and are none.
  private(set) var skipped: [String] = []
  /// Where jobs may have been lost by accident, each as a clause: empty files, and links that lead nowhere.
  private(set) var gaps: [String] = []

  private var problems: Problems = .init()
  /// The file of each object, by its description.
  private var definitions: [String: String] = [:]
  private var variables: FolderVariables
  private let invocation: Invocation

  private static let extensions: [String] = [".hcl", ".nomad", ".json"]
  private static let variableExtensions: [String] = [".vars.hcl", ".vars.json", ".nv.hcl", ".nv.json"]
  private static let deepestNesting: Int = 16

  /// - Throws: `CommandFailure` with the mistakes of all files.
  init(reading root: String, _ invocation: Invocation) throws {
    guard try LocalFile.isFolder(root) else {
      throw CommandFailure("\(root) is not a folder: run a single job with `serai job run \(shellWord(root))`")
    }
    self.invocation = invocation
    variables = try FolderVariables(invocation)

    // A pipe has no real path, and is not in the folder.
    let variableFiles: Set<String> = Set(variables.files.sources.compactMap { try? LocalFile.realPath($0.name) })
    let prefix: String = root.hasSuffix("/") ? root : root + "/"
    for path in try files(in: prefix, below: "", depth: 0) {
      do {
        if try !variableFiles.contains(LocalFile.realPath(prefix + path)) { try read(prefix + path, below: path) }
      } catch {
        problems.add(error, in: prefix + path)
      }
    }

    // A job that could not be read may declare them.
    if problems.isEmpty {
      for problem in variables.undeclared { problems.add(CommandFailure(problem), in: nil) }
    }
    try problems.throwIfAny()
  }

  var isEmpty: Bool { definitions.isEmpty }

  private mutating func files(in root: String, below folder: String, depth: Int) throws -> [String] {
    guard depth <= Self.deepestNesting else {
      throw CommandFailure(
        "\(root + folder) is nested more than \(Self.deepestNesting) deep: does a link lead in a circle?")
    }

    var found: [String] = []
    for name in try LocalFile.names(in: root + folder) where !name.hasPrefix(".") && !name.hasPrefix("_") {
      let path: String = folder + name
      let lowercased: String = name.lowercased()
      // Nil for a link that cannot be followed.
      let isFolder: Bool? = try? LocalFile.isFolder(root + path)
      if isFolder == true {
        found += try files(in: root, below: path + "/", depth: depth + 1)
      } else if Self.extensions.contains(where: lowercased.hasSuffix),
        !Self.variableExtensions.contains(where: lowercased.hasSuffix)
      {
        found.append(path)
      } else if isFolder == nil {
        gaps.append("\(root + path) is a link that cannot be followed")
      }
    }
    return found
  }

  private mutating func read(_ path: String, below relative: String) throws {
    guard try FileStatus.of(path).kind == .regular else { throw CommandFailure("\(path) is not a regular file") }
    let bytes: [UInt8] = try LocalFile.read(path)
    let source: SourceFile = .init(name: path, bytes: bytes)
    let format: String = source.isJSON ? "json" : "hcl"

    switch try SpecificationKind.of(source, path: relative) {
    case nil:
      skipped.append(path)
      if !source.isJSON || source.isBlankJSON { gaps.append("\(path) is empty") }
    case .quota:
      let quota: QuotaSpec = try QuotaSpecification.parse(bytes, name: path, format: format)
      quotas.append(try define("quota \"\(quota.name)\"", quota, path))
    case .nodePool:
      let pool: NodePool = try NodePoolSpecification.parse(bytes, name: path, format: format)
      pools.append(try define("node pool \"\(pool.name)\"", pool, path))
    case .namespace:
      let file = try NamespaceSpecification.parse(bytes, name: path, format: format)
      namespaces.append(try define("namespace \"\(file.written.name)\"", file, path))
    case .policy:
      try readPolicy(bytes, path)
    case .volume:
      try readVolume(VolumeFile(bytes, name: path))
    case .job:
      try readJobspec(source)
    }
  }

  private mutating func readPolicy(_ bytes: [UInt8], _ path: String) throws {
    var policy: ACLPolicy = .init()
    policy.name = String(path.split(separator: "/").last?.prefix { $0 != "." } ?? "")
    policy.rules = try TextFile.decode(bytes)
    _ = try Policy(parsing: policy.rules)
    policies.append(try define("policy \"\(policy.name)\"", policy, path))
  }

  private mutating func readVolume(_ file: VolumeFile) throws {
    switch try file.type {
    case .host:
      var volume: DynamicHostVolume = try HostVolumeSpecification.parse(file.bytes, name: file.name)
      volume.namespace = namespace(volume.namespace)
      // Volumes of one name on different nodes are different volumes.
      let node: String = volume.nodeID.isNone ? "" : " on node \(volume.nodeID)"
      let title: String = "host volume \"\(volume.name)\" of namespace \"\(volume.namespace)\"\(node)"
      hostVolumes.append(try define(title, volume, file.name))
    case .csi:
      var volume: CSIVolume = try CSIVolumeSpecification.parse(file)
      volume.namespace = namespace(volume.namespace)
      csiVolumes.append(try define("volume \"\(volume.id)\" of namespace \"\(volume.namespace)\"", volume, file.name))
    }
  }

  private mutating func readJobspec(_ source: SourceFile) throws {
    // The folder's variables are for all its jobs, so one job need not declare them all.
    let reader: Invocation = invocation.replacing(["json": "\(source.isJSON)", "hcl2-strict": "false"])
    var (job, submission) = try readJob(source.name, reader, variableFiles: variables.files)
    if !source.isJSON { variables.narrow(&submission, to: source) }

    job.namespace = namespace(job.namespace ?? "")
    let region: String = job.region.map { $0.isEmpty || $0 == "global" ? "" : " in region \"\($0)\"" } ?? ""
    let title: String = "job \"\(job.id)\" of namespace \"\(job.identity.namespace)\"\(region)"
    jobs.append(try define(title, (job: job, submission: submission), source.name))
  }

  /// A folder can hold several namespaces, so what a file says comes before the flag and the environment.
  private func namespace(_ written: String) -> String {
    written.isEmpty ? invocation.settings.namespace ?? "default" : written
  }

  private mutating func define<Value>(_ title: String, _ value: Value, _ path: String) throws -> Entry<Value> {
    if let other = definitions.updateValue(path, forKey: title) {
      throw CommandFailure("\(path) and \(other) both define the \(title): remove one")
    }
    return Entry(path: path, value: value)
  }
}

/// The mistakes of a folder, collected so that one run shows them all.
struct Problems {
  private var texts: [Printed] = []

  var isEmpty: Bool { texts.isEmpty }

  mutating func add(_ error: any Error, in path: String?) {
    var text: Printed = "\(error)"
    guard let path else { return texts.append(text) }

    if !text.text.contains(path) { text = "\(path): \(text)" }
    // Tasks' own templates and settings are often JSON, and can look like anything.
    if path.lowercased().hasSuffix(".json") {
      text = "\(text)\nIf this file is not meant for apply, begin its name, or its folder's, with _"
    }
    texts.append(text)
  }

  func throwIfAny(outcome: Printed = "Nothing was changed.") throws(CommandFailure) {
    if !texts.isEmpty { throw CommandFailure((texts + [outcome]).joined(separator: "\n\n")) }
  }
}
