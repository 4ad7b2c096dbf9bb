internal import Glibc
internal import HTTP
internal import Linux
internal import Synchronization

/// Clones a repository with its submodules, by the host's git in a `GitSandbox`.
struct GitClone: Sendable {
  private let repository: GitRepository
  private let sandbox: GitSandbox
  private let context: FetchContext
  private let deadline: ContinuousClock.Instant

  private static let program: String = "/usr/bin/git"
  /// A server can make git print without end.
  private static let maximumOutputBytes: UInt64 = 16 << 20

  init(_ repository: GitRepository, in sandbox: GitSandbox, _ context: FetchContext) {
    self.repository = repository
    self.sandbox = sandbox
    self.context = context
    deadline = .now + context.limits.gitTimeout
  }

  /// Returns the work tree.
  func run() throws(ArtifactError) -> OpenFile {
    guard Files.exists(Self.program) else {
      throw ArtifactError(.system, "\(context.what): there is no \(Self.program): install the package git")
    }
    // A repository of this host belongs to another user than the one who clones it.
    var settings: String = "[safe]\ndirectory = *\n[advice]\ndetachedHead = false\n"
    if remotes != nil {
      settings +=
        "[http]\nfollowRedirects = false\n[fetch]\nrecurseSubmodules = no\n[filter \"lfs\"]\nprocess =\nsmudge =\nrequired = false\n"
    }
    if let authorities {
      try sandbox.write("authorities.pem", authorities)
      settings += "[http]\nsslCAInfo = ~/authorities.pem\n"
    }
    try sandbox.write(".gitconfig", Array(settings.utf8))
    if let key = repository.sshKey { try sandbox.write("key", key) }
    let knownHosts = Self.variable("HOME").flatMap { try? Files.read($0 + "/.ssh/known_hosts") }
    try sandbox.write("known_hosts", knownHosts ?? [])
    let url =
      repository.hostPath == nil
      ? try remotes?.admit(repository.url) ?? repository.url : "file://" + sandbox.repositoryPath
    let depth = repository.depth.map { ["--depth=\($0)"] } ?? []
    let ref = repository.ref
    if let ref, !depth.isEmpty, !Self.isCommit(ref) {
      try git(["clone", "--quiet", "--branch=\(ref)"] + depth + ["--", url, "tree"])
    } else {
      try git(["clone", "--quiet"] + depth + ["--", url, "tree"])
      if let ref, !depth.isEmpty { try git(["-C", "tree", "fetch", "--quiet"] + depth + ["origin", ref]) }
      if let ref { try git(["-C", "tree", "checkout", "--quiet", ref, "--"]) }
    }
    try updateSubmodules(in: "tree", depth)
    return try context.system { () throws(SystemError) in
      OpenFile(try sandbox.home.descriptor.open(beneath: "tree", [.readOnly, .directory]))
    }
  }

  private var remotes: GitRemotes? {
    context.limits.dialGuard.map { GitRemotes(dialGuard: $0, sandbox: sandbox, context: context) }
  }

  private func updateSubmodules(in tree: String, _ depth: [String], level: Int = 0) throws(ArtifactError) {
    guard sandbox.home.descriptor.has(tree + "/.gitmodules") else { return }
    let submodule: [String] = ["-C", tree, "submodule", "--quiet"]
    guard let remotes else {
      try git(submodule + ["update", "--init", "--recursive"] + depth)
      return
    }
    guard level < 32 else { throw context.refusal("its submodules are nested more than 32 deep") }
    try git(submodule + ["init"])
    for entry in try git(["-C", tree, "config", "--local", "--list", "--null"]).split(separator: 0) {
      let pair: [String] = entry.split(separator: 0x0A, maxSplits: 1).map { String(decoding: $0, as: UTF8.self) }
      guard pair.count == 2, entry.starts(with: "submodule.".utf8), pair[0].utf8.suffix(4).elementsEqual(".url".utf8)
      else { continue }
      let url: String = try remotes.admit(pair[1])
      if url != pair[1] { try git(["-C", tree, "config", "--local", pair[0], url]) }
    }
    try git(submodule + ["update"] + depth)
    for path in try git(submodule + ["foreach", "printf '%s\\0' \"$sm_path\""]).split(separator: 0) {
      try updateSubmodules(in: tree + "/" + String(decoding: path, as: UTF8.self), depth, level: level + 1)
    }
  }

  /// Whether a ref is a full commit id, which `clone --branch` does not take.
  private static func isCommit(_ ref: String) -> Bool { [40, 64].contains(ref.count) && ref.allSatisfy(\.isHexDigit) }

  private static func variable(_ name: String) -> String? { getenv(name).map { String(cString: $0) } }

  /// What `SSL_CERT_FILE` and `SSL_CERT_DIR` add to the system's authorities; git ignores both. nil if the host's git has its own, or
  /// if they cannot be read, which must not fail a clone that does not need them.
  private var authorities: [UInt8]? {
    let system: String = String(decoding: (try? Files.read("/etc/gitconfig")) ?? [], as: UTF8.self)
    guard !system.lowercased().split(whereSeparator: { !$0.isLetter }).contains("sslcainfo") else { return nil }
    return try? HTTPClientConfiguration.TLS.authorities { context.limits.environment[$0] ?? Self.variable($0) }
  }

  private var environment: [String] {
    var all = ["PATH": "/usr/local/bin:/usr/bin:/bin"]
    all.merge(context.limits.environment) { _, passed in passed }
    all.merge(ProxySettings.inherited.variables(for: repository.url)) { _, chosen in chosen }
    all["HOME"] = sandbox.homePath
    all["TMPDIR"] = sandbox.homePath
    all["GIT_TERMINAL_PROMPT"] = "0"
    all["GIT_ALLOW_PROTOCOL"] = "http:https:ssh:git" + (repository.hostPath == nil ? "" : ":file")
    all["GIT_SSH_COMMAND"] =
      (all["GIT_SSH_COMMAND"] ?? "ssh") + " -o BatchMode=yes -o UserKnownHostsFile=\"$HOME/known_hosts\""
      + (repository.sshKey == nil ? "" : " -o IdentitiesOnly=yes -i \"$HOME/key\"")
    if context.isInsecure { all["GIT_SSL_NO_VERIFY"] = "1" }
    return all.map { "\($0.key)=\($0.value)" }
  }

  /// - Returns: what it has printed.
  @discardableResult private func git(_ arguments: [String]) throws(ArtifactError) -> [UInt8] {
    let output = try context.system { () throws(SystemError) in OpenFile(try FileDescriptor.memory(name: "git")) }
    let ticks = Atomic<Int>(0)
    let status = try sandbox.run(
      [Self.program, "-C", sandbox.homePath] + arguments, environment: environment, output: output
    ) {
      if context.isCancelled() { return ArtifactError(.cancelled, "\(context.what): no longer wanted") }
      if ContinuousClock.now > deadline { return context.refusal("git took longer than client.artifact.git_timeout") }
      if Self.size(of: output) > Self.maximumOutputBytes { return context.refusal("git printed too many messages") }
      guard ticks.add(1, ordering: .relaxed).newValue % 10 == 0, isTooLarge else { return nil }
      return context.tooLarge(context.limits.unpackedBytes, isUnpacked: false)
    }
    guard status.exitCode != 0 else {
      return try context.system { () throws(SystemError) in
        try output.descriptor.read(upTo: Int(clamping: Self.size(of: output)), at: 0)
      }
    }
    let start = Int64(clamping: Self.size(of: output)) - 1000
    let tail = (try? output.descriptor.read(upTo: 1000, at: max(0, start))) ?? []
    let words = tail.split { $0 <= 0x20 || $0 == 0x7F }.map { String(decoding: $0, as: UTF8.self) }
    throw context.refusal("git failed: \(words.joined(separator: " "))")
  }

  private static func size(of file: OpenFile) -> UInt64 { (try? file.descriptor.status().size) ?? 0 }

  /// Whether the clone so far exceeds the limit. The exact count is made when it is copied.
  private var isTooLarge: Bool {
    var left = UInt64(clamping: context.limits.unpackedBytes)
    let tree = try? sandbox.home.descriptor.open(beneath: "tree", [.readOnly, .directory])
    guard let tree else { return false }
    try? context.walk(OpenFile(tree)) { _, status in left -= min(left, status.size) }
    return left == 0
  }
}
