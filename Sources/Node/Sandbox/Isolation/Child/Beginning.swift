import Linux

// A child that begins before there is a task for it, and then becomes that task.
extension Child {
  /// Takes the steps of a plan's `beginning`; reports what failed and exits. Then makes what a preparation names, or as
  /// much of it as can be made.
  public static func begin(
    _ beginning: Plan, _ resources: ChildResources, cgroups: any CgroupDriver, preparing preparation: Preparation
  ) -> Child {
    var child = Child(plan: beginning.limited(to: preparation.limits), resources: resources, cgroups: cgroups)
    child.take(beginning.steps[...])
    child.prepare(preparation)
    return child
  }

  /// What a child that has begun learns of its task.
  public struct Order {
    var plan: Plan
    var mounts: [Int32]
    var network: Int32?

    /// - Parameters:
    ///   - plan: one that can go on from the child's beginning.
    ///   - descriptors: detached mounts (see `ChildResources`), then the network namespace if the plan joins one.
    public init(plan: Plan, descriptors: [Int32]) {
      self.plan = plan
      mounts = descriptors
      if plan.networkStep != nil { network = mounts.popLast() }
    }
  }

  /// Takes the other steps of the plan that `order` waits for, and never returns.
  ///
  /// The filter for system calls forbids to build a root, and to install it takes the kernel a while. So this process
  /// has it before there is a task, and another one beside it builds.
  public consuming func goOn(with order: @escaping () -> Order) -> Never {
    var child = consume self
    do {
      // The task's first command shall have the number that it has without a builder.
      child.countProcessesAfresh(from: 100)
      let builder = try RootBuilder {
        let order = order()
        child.plan = order.plan
        child.resources.mounts = order.mounts
        child.resources.network = order.network
        child.isBuilder = true
        child.take(order.plan.steps[order.plan.commonCount..<order.plan.buildingCount])
        // If there is another one by now, it is this process' child, and nobody else can wait for its end.
        child.endNamespaceHelper()
      }
      child.countProcessesAfresh()
      if let filtering = child.plan.filtering { child.take([filtering]) }
      child.isFiltered = true
      // It has said why.
      guard builder.build() else { exitNow(127) }
      try CurrentProcess.changeDirectory("/")
      // The builder has joined it only for itself, to mount /sys.
      if let joining = child.plan.networkStep { child.take([joining]) }
      let rest = child.plan.steps.dropFirst(child.plan.buildingCount)
      // The old root is still being detached: it is gone before anything follows a path that the job names.
      let meanwhile = rest.prefix { $0 != .descriptors }
      child.take(meanwhile)
      try builder.finish()
      child.take(rest.dropFirst(meanwhile.count))
    } catch {
      child.send(Report(isFailure: true, step: .pivot, error))
    }
    exitNow(127)
  }
}
