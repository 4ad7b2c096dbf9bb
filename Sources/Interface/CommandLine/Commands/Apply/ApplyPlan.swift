internal import Codec
internal import Model

/// Everything that `apply` would do. Making it checks the whole folder and changes nothing.
struct ApplyPlan {
  let settings: [SettingChange]
  let volumes: [SettingChange]
  /// All jobs of the folder, changed or not, in the order of their dependencies.
  let jobs: [PlannedJob]
  let leftovers: [AppliedJobs.Leftover]
  private let inOtherRegions: [AppliedJobs.Leftover]
  private let ownerChanges: [AppliedJobs.OwnerChange]

  init(_ folder: ApplyFolder, _ applied: AppliedJobs, _ invocation: Invocation) throws {
    var problems: Problems = .init()
    let planner: SettingsPlanner = .init(folder: folder, invocation: invocation)
    settings = try planner.settings(&problems)
    volumes = try planner.volumes(&problems)

    let changedFiles: Set<String> = Set(settings.map(\.path))
    let namespaces: [String] = folder.namespaces.filter { changedFiles.contains($0.path) }.map(\.value.written.name)
    let pools: [String] = folder.pools.filter { changedFiles.contains($0.path) }.map(\.value.name)
    let planned: [PlannedJob] = try problems.collect(folder.jobs) { entry in
      let job: Job = entry.value.job
      let pool: String = job.nodePool ?? ""
      let waits: Bool = namespaces.contains(job.identity.namespace) || pools.contains(pool)
      if waits { try planner.require(.namespace, job.identity.namespace) }
      if waits, !pool.isEmpty { try planner.require(.nodePool, pool) }
      return try PlannedJob(entry, invocation, waitsForSettings: waits)
    }

    let newVolumeFiles = Set(volumes.filter { $0.difference.kind == .added }.map(\.path))
    for entry in folder.hostVolumes where newVolumeFiles.contains(entry.path) {
      do {
        try invocation.requireNoBackups(of: entry.value)
        for job in planned { try job.requireNoEarlierData(in: entry.value) }
      } catch let failure as CommandFailure {
        problems.add(failure, in: entry.path)
      }
    }
    try problems.throwIfAny()

    jobs = try PlannedJob.inDependencyOrder(planned)
    ownerChanges = try applied.ownerChanges(among: jobs)

    let found = try invocation.has("prune") ? applied.leftovers(beside: jobs) : AppliedJobs.Leftovers()
    leftovers = found.toPrune
    inOtherRegions = found.inOtherRegions

    // A generator that fails leaves an empty file, and a missing checkout a broken link. Nothing says which jobs they held.
    if let job = stops.first {
      for gap in folder.gaps {
        let text: String = "\(gap), and -prune would stop job \"\(job.id)\". Restore it, or delete it"
        problems.add(CommandFailure(text), in: nil)
      }
      try problems.throwIfAny()
    }
  }

  var stops: [JobIdentity] { leftovers.filter { $0.running != nil }.map(\.key) }

  private var registeredJobs: [PlannedJob] { jobs.filter { $0.isChanged || $0.isRetried } }

  var hasChanges: Bool { changesObjects || !ownerChanges.isEmpty }

  var changesObjects: Bool {
    !settings.isEmpty || !volumes.isEmpty || !registeredJobs.isEmpty || !stops.isEmpty
  }

  func print(on invocation: Invocation) {
    let terminal: Terminal = invocation.terminal
    let diffText: DiffText = .init(terminal: terminal, verbose: invocation.has("verbose"))
    for change in settings + volumes { terminal.print(diffText.text(for: change.difference, titled: change.title)) }

    for planned in jobs where planned.isChanged {
      terminal.print(terminal.bold("\(planned.entry.path), in namespace \"\(planned.job.identity.namespace)\""))
      if let plan = planned.plan {
        printPlan(plan, planned.invocation)
      } else {
        terminal.print("\(planned.isNew ? terminal.green("+") : terminal.yellow("+/-")) Job: \"\(planned.job.id)\"")
        terminal.print("The servers can plan it only after its namespace and node pool are applied.")
      }
      terminal.print()
    }

    for change in ownerChanges {
      terminal.print("\(terminal.yellow("+/-")) Job: \"\(change.job.id)\", in namespace \"\(change.job.namespace)\"")
      terminal.print("\(terminal.yellow("+/-")) Owner: \(change.from) => \(change.to)\n")
    }
    if !ownerChanges.isEmpty {
      terminal.print("Only a job's owner prunes it. -name says which owner this folder is.\n")
    }

    for leftover in leftovers where leftover.running != nil {
      let key = leftover.key
      let region = leftover.invocation.settings.region.map { " of region \"\($0)\"" } ?? ""
      terminal.print("\(terminal.red("-")) Job: \"\(key.id)\" (stop), in namespace \"\(key.namespace)\"\(region)\n")
    }
    for other in inOtherRegions {
      terminal.print(
        "Job \"\(other.key.id)\" also runs in region \"\(other.running?.region ?? "")\", and is not pruned, because the folder "
          + "may be applied there separately. If it is no longer needed there, run `serai job stop \(other.commandTarget)`"
      )
    }
    for planned in jobs {
      for note in planned.notes { terminal.print("Job \"\(planned.job.id)\": \(note)") }
    }
    terminal.print(terminal.bold(summary))
  }

  private var summary: Printed {
    guard hasChanges else { return "No changes: the cluster has what the folder says." }

    let isNew: [Bool] =
      (settings + volumes).map { $0.difference.kind == .added } + registeredJobs.map(\.isNew)
    let takeOvers: String = ownerChanges.isEmpty ? "" : ", \(ownerChanges.count) to take over"
    return
      "Plan: \(isNew.count { $0 }) to create, \(isNew.count { !$0 }) to update, \(stops.count) to stop\(takeOvers)."
  }
}
