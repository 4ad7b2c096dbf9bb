let applyFolder: Command = .init(
  path: ["apply"], arguments: "<folder>", summary: "Bring the cluster to what the files of a folder say",
  details: """
    Reads the jobs, namespaces, quotas, node pools, ACL policies and volumes in
    the .hcl, .nomad and .json files of the folder and its subfolders. It checks
    them all, shows one plan, applies what differs in dependency order, and
    waits until the jobs work. It deletes no object, and stops jobs only with -prune.

    Exit status: 0 if all jobs of the folder work, 2 if one is blocked, 1 if one
    has failed and for any other error. With -dry-run: 0 if nothing would change,
    1 if something would, 255 for an error. A wrong command line also gives 255.
    """,
  flags: [
    .bool("dry-run", "Check the folder and show the plan, without changing anything."),
    .bool(
      "prune", "Once the folder's jobs work, stop those that it no longer has."),
    .value("name", "name", "What -prune knows this folder by. Default: the host's name and the folder's path."),
    .repeated("var", "name=value", "Set a variable in every job that declares it. May be repeated."),
    .repeated("var-file", "path", "Read variables from an HCL or JSON file. May be repeated.", completion: .files),
    .bool("detach", "Return when everything is registered, unless -prune has a job to stop."),
    .bool("verbose", "Print full IDs and unchanged fields."),
  ],
  completes: .files, failureStatus: 255
) { invocation in
  let root: String = try invocation.onlyArgument()
  if invocation.settings.namespace == "*" { throw UsageError("apply needs one default namespace, not \"*\"") }
  if invocation.parsed.value("name") == "" { throw UsageError("-name is empty") }

  do {
    return try apply(root, invocation)
  } catch let error where !invocation.has("dry-run") {
    throw CommandFailure("\(error)" as Printed, status: (error as? CommandFailure)?.status ?? JobExitStatus.failed)
  }
}

private func apply(_ root: String, _ invocation: Invocation) throws -> Int32 {
  let folder: ApplyFolder = try .init(reading: root, invocation)
  for path in folder.skipped { invocation.terminal.printError("Skipping \(path): it describes nothing to apply") }
  // An empty checkout or a missing mount must not stop every job.
  guard !folder.isEmpty else {
    throw CommandFailure(
      "\(root) has nothing to apply. To stop its last job, use `serai job stop -namespace <namespace> <job>`")
  }

  let applied: AppliedJobs = try .init(folder: root, invocation)
  let plan: ApplyPlan = try .init(folder, applied, invocation)
  plan.print(on: invocation)
  if invocation.has("dry-run") {
    // A check for drift may run in a new checkout each time. Owners matter only to those who name them or prune.
    let usesOwners: Bool = invocation.has("prune") || invocation.parsed.value("name") != nil
    return (usesOwners ? plan.hasChanges : plan.changesObjects) ? 1 : 0
  }

  var run: ApplyRun = .init(plan, applied, invocation)
  return try run.run()
}
