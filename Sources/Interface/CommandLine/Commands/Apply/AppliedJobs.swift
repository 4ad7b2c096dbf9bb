internal import Codec
internal import HTTP
internal import Linux
internal import Model

/// Which folder has last applied each job, in one variable of each namespace.
///
/// A mark in the job itself would reach its tasks' environment, and would show as a difference in `job plan`.
///
/// The variable is in the region that `apply` asks, and also marks the jobs whose files name another region. A job's item is
/// `job:NAME`. If a job of the same name in another region has that item already, it is `job@REGION:NAME`.
struct AppliedJobs {
  /// A job that the folder has applied and no longer has.
  struct Leftover {
    let key: JobIdentity
    /// The name of its item in the variable.
    let item: String
    /// For its namespace and region.
    let invocation: Invocation
    /// Nil if it is stopped or gone already, or another job has taken its name.
    let running: Job?

    var commandTarget: String { invocation.commandTarget(key.id, in: key.namespace) }

    func isSame(as other: Leftover) -> Bool { key == other.key && item == other.item }
  }

  /// What `-prune` finds beside the folder's jobs.
  struct Leftovers {
    var toPrune: [Leftover] = []
    /// Running jobs that a run of the folder for another region may still want.
    var inOtherRegions: [Leftover] = []
  }

  /// A job of the cluster that becomes this folder's, so that only this folder's `-prune` stops it.
  struct OwnerChange {
    let job: JobIdentity
    /// In words.
    let from: String
    let to: String
  }

  /// An item of the variable.
  private struct Mark {
    let owner: String
    /// Tells the job from a later one of the same name.
    let createIndex: UInt64
    /// Empty for the agent's.
    let region: String

    var text: String { "\(owner):\(createIndex):\(region)" }
  }

  static let path: String = "serai/applied"
  private static let jobPrefix: String = "job:"
  private static let regionalJobPrefix: String = "job@"
  /// These items have the name behind each owner's hash. An owner may have none.
  private static let namePrefix: String = "folder:"
  /// A variable cannot be empty, and people who list variables should learn what this one is.
  private static let explanation: String = "The folder that has applied each job, for serai apply -prune."

  private let invocation: Invocation
  /// A hash of what names the folder.
  private let owner: String
  private let title: String

  /// Two folders must never pass for one, so without `-name` a folder is known by its host and its whole path.
  init(folder: String, _ invocation: Invocation) throws {
    let name: String =
      try invocation.parsed.value("name") ?? "\(CurrentProcess.hostname()):\(LocalFile.realPath(folder))"
    // With another default namespace, the same files make other jobs.
    let scope: String = "\(name)\n\(invocation.settings.namespace ?? "default")"
    owner = String(XXHash64.hash(Array(scope.utf8)), radix: 16)
    let namespace: String = invocation.settings.namespace ?? "default"
    title = "\"\(name)\"" + (namespace == "default" ? "" : " with -namespace \(namespace)")
    self.invocation = invocation
  }

  /// What `record` would change for the jobs that the cluster has already.
  func ownerChanges(among jobs: [PlannedJob]) throws -> [OwnerChange] {
    var changes: [OwnerChange] = []
    for (namespace, existing) in Dictionary(grouping: jobs.compactMap(\.current), by: \.identity.namespace) {
      let ledger: VariableLedger
      do {
        ledger = try self.ledger(of: namespace)
      } catch let error as APIError where error.status == .forbidden {
        // Such a token cannot change an owner either.
        continue
      }

      for job in existing {
        let mark = ledger[item(for: job, in: ledger)].flatMap(Self.mark)
        let previous = mark?.createIndex == job.createIndex ? mark?.owner : nil
        guard previous != owner, previous != nil || job.stop != true else { continue }

        let from = previous.map { ledger[Self.namePrefix + $0] ?? "another folder" } ?? "no folder"
        changes.append(OwnerChange(job: job.identity, from: from, to: title))
      }
    }
    return changes.sorted { $0.job < $1.job }
  }

  /// Marks registered jobs as this folder's, also those that another folder had.
  func record(_ jobs: [PlannedJob]) throws {
    for (namespace, jobs) in Dictionary(grouping: jobs, by: \.job.identity.namespace) {
      var ledger: VariableLedger = try ledger(of: namespace)
      ledger["about"] = Self.explanation
      ledger[Self.namePrefix + owner] = title
      for planned in jobs {
        let stored: Job? = try planned.current ?? planned.invocation.client.optional(Self.jobPath(planned.job.identity))
        guard let stored, let createIndex = stored.createIndex else { continue }
        let mark: Mark = .init(owner: owner, createIndex: createIndex, region: planned.invocation.settings.region ?? "")
        ledger[item(for: stored, in: ledger)] = mark.text
      }
      try write(&ledger)
    }
  }

  func leftovers(beside kept: [PlannedJob]) throws -> Leftovers {
    let variables: [Variable] = try invocation.client.get("/v1/vars", ["prefix": Self.path], namespace: "*")
    // A list silently leaves out what the token may not see. Reading the variable gives the owners, or else an error.
    let listed = variables.filter { $0.path == Self.path }.map(\.namespace)
    let namespaces = Set(listed + kept.map(\.job.identity.namespace))
    let keptByName = Dictionary(grouping: kept, by: \.job.identity)
    let computedRegions = Set(kept.filter(\.hasComputedRegion).map(\.invocation.settings.region))

    var found = Leftovers()
    for namespace in namespaces.sorted() {
      let context = "-prune needs the variable \(Self.path) of namespace \"\(namespace)\", which cannot be read"
      let ledger = try CommandFailure.wrapping(context) { try self.ledger(of: namespace) }
      for (item, text) in ledger.entries {
        guard let id = Self.jobID(inItem: item), let mark = Self.mark(text), mark.owner == owner else { continue }

        let key = JobIdentity(namespace, id)
        guard let namesakes = keptByName[key] else {
          let failure = "-prune cannot read job \"\(id)\". If its region is gone, remove \"\(item)\" from \(Self.path)"
          let old = try CommandFailure.wrapping(failure) { try leftover(key, item: item, mark: mark) }

          // A folder that computes regions may be applied once for each. Elsewhere the job has no successor yet.
          if try computedRegions.isEmpty || !runs(old, outside: computedRegions) {
            found.toPrune.append(old)
          } else {
            found.inOtherRegions.append(old)
          }
          continue
        }

        // A job is never pruned while the folder has its name. One folder may be applied once for each region, with the
        // region in a variable, and that looks the same as a job that has moved.
        if namesakes.contains(where: { $0.invocation.settings.region ?? "" == mark.region }) { continue }

        // The job is read only to tell the user of it, so an unreachable region must not fail the run.
        guard let other = try? leftover(key, item: item, mark: mark), let running = other.running else { continue }

        let isSameJob = namesakes.contains { $0.job.multiregion != nil || running.sharesRegion(with: $0.current) }
        if !isSameJob { found.inOtherRegions.append(other) }
      }
    }

    found.toPrune.sort { $0.key < $1.key }
    return found
  }

  /// Whether the job is running, and in none of these regions. Nil stands for the region that `apply` asks.
  private func runs(_ leftover: Leftover, outside regions: Set<String?>) throws -> Bool {
    guard let running = leftover.running else { return false }

    // Neither a mark nor a file need name its region, so each region is asked for the job.
    let scoped = invocation.replacing(["namespace": leftover.key.namespace])
    for region in regions {
      let local: Job? = try scoped.asking(region: region).client.optional(Self.jobPath(leftover.key))
      if let local, running.sharesRegion(with: local) { return false }
    }
    return true
  }

  /// Reads a marked job in its region.
  private func leftover(_ key: JobIdentity, item: String, mark: Mark) throws -> Leftover {
    let home = self.home(of: mark, in: key.namespace)
    let job: Job? = try home.client.optional(Self.jobPath(key))
    let isRunning = job?.createIndex == mark.createIndex && job?.stop != true
    return Leftover(key: key, item: item, invocation: home, running: isRunning ? job : nil)
  }

  /// Whether the job is still this folder's. Minutes may pass between the plan and pruning, in which a job that has moved to
  /// another folder is applied from there.
  func stillOwns(_ leftover: Leftover) throws -> Bool {
    try ledger(of: leftover.key.namespace)[leftover.item].flatMap(Self.mark)?.owner == owner
  }

  /// Stops the job without purging it, and gives it up: whoever starts it again keeps it.
  /// - Returns: the evaluation of the stop, if there is one.
  func prune(_ leftover: Leftover) throws -> Identifier {
    var evaluation: Identifier = .none
    if let job = leftover.running {
      let query: [String: String] = job.multiregion == nil ? [:] : ["global": "true"]
      let response: JobRegisterResponse = try leftover.invocation.client.delete(Self.jobPath(leftover.key), query)
      if !response.warnings.isEmpty { leftover.invocation.terminal.printError("Warning: \(response.warnings)") }
      evaluation = response.evalID
    }

    var ledger: VariableLedger = try ledger(of: leftover.key.namespace)
    ledger[leftover.item] = nil
    try write(&ledger)
    return evaluation
  }

  /// Stores the variable without the names of folders that have no job left.
  private func write(_ ledger: inout VariableLedger) throws {
    let marks = ledger.entries.filter { Self.jobID(inItem: $0.key) != nil }.compactMap { Self.mark($0.value) }
    let used = Set(marks.map { Self.namePrefix + $0.owner })
    for (item, _) in ledger.entries where item.hasPrefix(Self.namePrefix) && !used.contains(item) { ledger[item] = nil }

    try ledger.write(to: invocation.client)
  }

  private func ledger(of namespace: String) throws -> VariableLedger {
    try VariableLedger(at: Self.path, namespace: namespace, reading: invocation.client)
  }

  /// The name of the item that has a registered job's mark, or is to get it.
  private func item(for job: Job, in ledger: VariableLedger) -> String {
    let plain = Self.jobPrefix + job.id
    let regional = "\(Self.regionalJobPrefix)\(job.region ?? ""):\(job.id)"
    if ledger[regional] != nil { return regional }
    guard let mark = ledger[plain].flatMap(Self.mark), mark.region != job.region else { return plain }

    // A mark need not name its region, so its job is read. Another region may be unreachable, and then keeps its mark.
    let home = self.home(of: mark, in: job.identity.namespace)
    do {
      let marked: Job? = try home.client.optional(Self.jobPath(job.identity))
      return marked?.sharesRegion(with: job) == false ? regional : plain
    } catch {
      return regional
    }
  }

  /// Asks the marked job's region. The region is set as a flag, so that an offered command names it too.
  private func home(of mark: Mark, in namespace: String) -> Invocation {
    let scoped = invocation.replacing(["namespace": namespace])
    return mark.region.isEmpty ? scoped : scoped.replacing(["region": mark.region])
  }

  /// Nil for an item that marks no job.
  private static func jobID(inItem item: String) -> String? {
    guard item.hasPrefix(jobPrefix) || item.hasPrefix(regionalJobPrefix) else { return nil }
    return item.cut(atFirst: ":")?.1
  }

  private static func jobPath(_ key: JobIdentity) -> String { "/v1/job/\(key.id.pathEncoded)" }

  private static func mark(_ text: String) -> Mark? {
    let parts: [String] = text.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false).map(String.init)
    guard parts.count == 3, let createIndex = UInt64(parts[1]) else { return nil }
    return Mark(owner: parts[0], createIndex: createIndex, region: parts[2])
  }
}

extension Job {
  /// For two registered jobs of one name. A multiregion job counts as being in every region, because it is stopped in all.
  fileprivate func sharesRegion(with other: Job?) -> Bool {
    multiregion != nil || other?.multiregion != nil || region == other?.region
  }
}
