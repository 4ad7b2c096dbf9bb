import Linux

extension Child {
  /// Does once, in the supervisor, what every child would do for the first time in its life: the language's run-time library
  /// makes a generic type when it is first used, and children are copies of the supervisor as it is then. Without it that is a
  /// seventh of the processor time that a child takes in Swift code. Nothing is changed on the host; what fails shows again in
  /// a child, which reports it.
  public static func rehearse(cgroups: any CgroupDriver) {
    var sandbox = Sandbox(command: Command("sh", arguments: ["-c"], environment: ["PATH=/bin"]))
    sandbox.root = Root(taskDirectory: "/task", layersDirectory: "/layers")
    sandbox.mounts = [.bind("/usr", at: "/alloc")]
    guard let plan = try? Plan(sandbox), let null = try? OpenFile(FileDescriptor.open("/dev/null")),
      let root = try? OpenFile(FileDescriptor.open("/", [.path, .directory]))
    else { return }
    let resources = ChildResources(
      streams: [], report: -1, status: -1, initProgram: -1, cgroup: "", isInCgroup: false, templates: "", filter: nil)
    var child = Child(plan: plan, resources: resources, cgroups: cgroups)
    child.root = root
    child.covers[true] = null
    child.propagated["/"] = null
    for step in plan.steps {
      guard case .chrootEntry(let entry, _, _, _) = step else { continue }
      _ = try? FileStatus.of(entry.source, followLink: false)
      _ = try? Files.readLink(entry.source)
    }
    child.prepared = Prepared(range: nil)
    _ = RootPlaces(of: plan)
    _ = Preparation(like: plan)
    _ = layerName(of: "/usr/bin")
    try? child.lookUp("nobody", deniedUsers: [], deniedGroups: [])
    _ = try? child.findProgram(sandbox.command)
    // There is no such file to execute: it comes back.
    _ = try? CurrentProcess.execute(.file(-1), arguments: [], environment: child.environment(of: sandbox.command))
  }
}
