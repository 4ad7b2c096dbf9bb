internal import Glibc
internal import Linux
package import Net
internal import Netlink

/// Applies rules of one address family with the host's `iptables-restore`, of either flavour.
///
/// Adding and removing take one process when everything is as expected. Otherwise that transaction fails as a whole, and
/// the difference to `iptables-save` is applied instead.
package struct Iptables {
  package let family: IPAddress.Family
  private let programs: ProgramPath
  /// `iptables`, `ip6tables` or either with `-legacy`.
  private let prefix: String
  /// The path of the `-restore` program. It is looked up once, so keep a value for one operation only.
  private let restorePath: String?
  private let isNftFlavour: Bool
  /// See `ChildProcess.inBackground`.
  package var inBackground: ChildProcess.Background?

  package init(_ family: IPAddress.Family, programs: ProgramPath, legacy: Bool = false) {
    self.family = family
    self.programs = programs
    prefix = (family == .ipv4 ? "iptables" : "ip6tables") + (legacy ? "-legacy" : "")
    restorePath = programs.find(prefix + "-restore")

    let program: UnsafeMutablePointer<CChar>? = restorePath.flatMap { realpath($0, nil) }
    defer { free(program) }
    isNftFlavour = program.map { String(cString: $0).hasSuffix("/xtables-nft-multi") } ?? false
  }

  /// Whether the programs are installed and the kernel has the address family.
  package var isAvailable: Bool {
    restorePath != nil && (family == .ipv4 || Files.exists("/proc/sys/net/ipv6"))
  }

  /// A number that every transaction raises by one; nil with the legacy flavour.
  package var generation: UInt32? { isNftFlavour ? NftablesGeneration.current : nil }

  /// Makes `set` exist.
  func add(_ set: RuleSet) throws {
    if try !addGroups(of: set) { try synchronize(set) { _ in false } }
  }

  /// Adds the groups with one process. Returns false if a shared rule is missing or a group exists already.
  package func addGroups(of set: RuleSet) throws -> Bool {
    try set.isEmpty || restore(RuleScript(adding: set)).succeeded
  }

  /// Removes groups, or what is left of them.
  package func remove(_ groups: [RuleGroup]) throws {
    if try groups.isEmpty || restore(RuleScript(removing: groups)).succeeded { return }
    try synchronize(RuleSet()) { name in groups.contains { $0.chain.name == name } }
  }

  /// Throws if a rule of `set` is missing.
  package func check(_ set: RuleSet) throws {
    guard !set.isEmpty else { return }
    let script = RuleScript(checking: set)
    let outcome = try restore(script)
    guard outcome.succeeded else { throw failure(outcome, of: script).within("a rule is missing") }
  }

  /// The file that every process locks in `synchronize`.
  package static let lockPath: String = "/run/serai-cni.lock"

  /// Makes `set` exist and removes the other chains that `isObsolete` selects. Returns whether anything changed.
  @discardableResult
  package func synchronize(_ set: RuleSet, removing isObsolete: (String) -> Bool) throws -> Bool {
    // Without the lock, two processes could both find a shared rule missing and both add it.
    try withFileLock(Self.lockPath) {
      var attempts = 0
      while true {
        let snapshot = try snapshot()
        let script = RuleScript(from: snapshot, to: set, removing: isObsolete)
        if script.isEmpty { return false }
        if let table = script.tables.intersection(snapshot.unreadable).first {
          throw CNIError(
            .unavailable,
            "the table \"\(table.rawValue)\" has rules that \(prefix) cannot read: move them to an nftables table of their own"
          )
        }
        let outcome = try restore(script)
        if outcome.succeeded { return true }
        // Another program may have changed the rules since the snapshot.
        attempts += 1
        if attempts == 3 || outcome.status == nil { throw failure(outcome, of: script) }
      }
    }
  }

  /// Whether the FORWARD policy of the legacy flavour is DROP. It applies in addition to the rules of the nft flavour.
  package static func legacyDropsForwarding(_ family: IPAddress.Family, programs: ProgramPath) -> Bool {
    let legacy = Iptables(family, programs: programs, legacy: true)
    let tables = try? Files.readText("/proc/thread-self/net/\(family == .ipv4 ? "ip" : "ip6")_tables_names")
    return tables?.split(separator: "\n").contains("filter") == true
      && (try? legacy.snapshot().dropping.contains(Chain(.filter, "FORWARD"))) == true
  }

  /// The names of the chains of all tables.
  package func chainNames() throws -> [String] { try snapshot().chains.keys.map(\.name).sorted() }

  private func snapshot() throws -> RuleSnapshot {
    var child = try program("-save", at: programs.find(prefix + "-save"), [])
    child.outputLimit = .max
    let outcome = try child.run()
    guard outcome.succeeded else {
      throw CNIError(.inputOutput, "\(prefix)-save \(outcome.ending): \(excerpt(outcome.errors))")
    }
    return RuleSnapshot(outcome.output)
  }

  /// With `--verbose` comments are echoed, which tells that the commits before them succeeded. After a deletion the nft
  /// flavour takes another 15 ms to exit, because closing its socket waits for an RCU grace period.
  private func restore(_ script: RuleScript) throws -> ChildProcess.Outcome {
    let marker = "# committed\n"
    var child = try program("-restore", at: restorePath, ["--noflush", "--verbose", "--wait", "30"])
    child.input = Array((script.text + marker).utf8)
    child.successMarker = Array(marker.utf8)
    child.inBackground = inBackground
    return try child.run()
  }

  private func program(_ suffix: String, at path: String?, _ arguments: [String]) throws(CNIError) -> ChildProcess {
    guard let path else {
      throw CNIError(
        .unavailable,
        "\(prefix + suffix) is not installed: run `apt-get install iptables` or `dnf install iptables-nft`")
    }
    var child = ChildProcess(path: path, arguments: [path] + arguments)
    child.environment = processEnvironment().filter { $0.key == "PATH" || $0.key.hasPrefix("XTABLES_") }
    return child
  }

  private func failure(_ outcome: ChildProcess.Outcome, of script: RuleScript) -> CNIError {
    let message = excerpt(outcome.errors)
    let words = message.split { $0 == " " || $0 == ":" }
    let number: Int? = zip(words, words.dropFirst()).lazy.compactMap { $0 == "line" ? Int($1) : nil }.first
    let line = number.flatMap { script.text.split(separator: "\n").dropFirst(max(1, $0) - 1).first }
    return CNIError(.inputOutput, "\(prefix)-restore \(outcome.ending): \(message)" + (line.map { " (\($0))" } ?? ""))
  }
}

/// Runs `body` with an exclusive flock(2) on a file, which is created if necessary.
func withFileLock<Value>(_ path: String, _ body: () throws -> Value) throws -> Value {
  let file = try FileDescriptor.open(path, [.create, .noFollow])
  while flock(file.number, LOCK_EX) != 0 {
    guard errno == EINTR else { throw SystemError("flock", path, Errno(rawValue: errno)) }
  }
  defer { flock(file.number, LOCK_UN) }
  return try body()
}

extension Invocation {
  /// Removes this attachment's chain of one kind. `groups` is what ADD made, if that is known.
  func removeRules(_ kind: ChainNames.Kind, knownAs groups: [IPAddress.Family: [RuleGroup]]?) throws {
    guard let groups else { return try removeChains { [name = chainNames.name(kind, key)] in $0 == name } }
    for (family, groups) in groups { try Iptables(family, programs: programs).remove(groups) }
  }

  /// Removes this network's chains of one kind that belong to no valid attachment.
  func collectRules(_ kind: ChainNames.Kind) throws {
    let names = chainNames
    let valid = Set(try validAttachments().map { names.name(kind, $0) })
    try removeChains { names.owns($0, kind) && !valid.contains($0) }
  }

  /// Throws the error that STATUS gives when iptables is missing.
  func requireIptables() throws(CNIError) {
    guard Iptables(.ipv4, programs: programs).isAvailable else {
      throw CNIError(
        .unavailable, "iptables-restore is not installed: run `apt-get install iptables` or `dnf install iptables-nft`")
    }
  }

  private func removeChains(where isObsolete: (String) -> Bool) throws {
    for family in IPAddress.Family.allCases {
      let iptables = Iptables(family, programs: programs)
      if iptables.isAvailable { try iptables.synchronize(RuleSet(), removing: isObsolete) }
    }
  }
}
