import Isolation
import Linux

// From a start request to a running task.
extension SupervisorServer {
  /// - Parameter files: detached mounts, for those of the sandbox that are handed over; then an attached task's streams.
  func start(_ spec: TaskSpec, files: [OpenFile], for client: ClientConnection, request: UInt64) {
    do throws(SupervisorError) {
      if isShuttingDown { throw SupervisorError(.system, "no task can start while systemd stops \(cgroupName)") }
      guard !spec.isAttached || (files.count >= 3 && spec.logs == nil) else {
        throw SupervisorError(.invalidRequest, "an attached task needs three descriptors for its streams, and no logs")
      }
      let streams: [OpenFile] = files.suffix(spec.isAttached ? 3 : 0)
      let mounts: [OpenFile] = files.dropLast(streams.count)
      let network = try sharedNetwork(of: spec.sandbox) ?? networkOnlyClientSees(of: spec.sandbox, client)
      var spec = spec
      if let override = spec.sandbox.cgroupOverride {
        do { spec.sandbox.cgroupOverride = try cgroups.resolve(override) } catch {
          throw SupervisorError(.invalidRequest, "\(error)")
        }
        // What the host's group does not pass on to those below it, it limits itself.
        if case .below(let parent)? = spec.sandbox.cgroupOverride {
          spec.sandbox.limits = spec.sandbox.limits.without(cgroups.unavailable(in: parent).keys)
        }
      }
      let asked = spec.sandbox
      if network != nil {
        // The rest of the plan is that of a task that joins one.
        spec.sandbox.namespaces.remove(.network)
        spec.sandbox.networkGroup = nil
        spec.sandbox.networkNamespace = "/proc/self/fd/\(ChildDescriptors.network)"
      }
      let plan = try check(spec)
      let handed = spec.sandbox.mounts.count { $0.source == .handedOver }
      guard handed == mounts.count else {
        throw SupervisorError(.invalidRequest, "\(handed) mounts are to be handed over, \(mounts.count) came")
      }
      do { try hostNumbers.grow(toTasks: tasks.count + 1) } catch { log("make room for terminals: \(error), ignoring") }
      do { try ClientDisks.adopt(of: client, for: spec) } catch {
        throw SupervisorError(.system, "mount the agent's disks where the supervisor sees them: \(error)")
      }
      // A child that is there already does not have the descriptor.
      if network == nil, let task = startInSpare(spec, plan, mounts) {
        task.starter = (client.id, request)
      } else {
        let task = try prepare(spec)
        task.starter = (client.id, request)
        // What was asked is what is written down: a command inside enters it all, and later tasks join this one.
        let files = task.record.spec.sandbox.files
        task.record.spec.sandbox = asked
        task.record.spec.sandbox.files = files
        tasks[spec.id] = task
        do {
          try launch(task, plan, spec, mounts, network, streams)
        } catch {
          try undo(task, error)
        }
      }
      if network == nil, !spec.isAttached { wantSpare(like: plan) }
    } catch {
      send(.failed(error), to: client, number: request)
    }
  }

  /// The network namespace to join, if it is mounted in the client's mount namespace but not in this one. An agent that is
  /// restarted under `ip netns exec` or with systemd's `PrivateMounts` has other mounts than the supervisor that it finds.
  private func networkOnlyClientSees(of sandbox: Sandbox, _ client: ClientConnection) -> OpenFile? {
    guard let path = sandbox.networkNamespace,
      (try? FileStatus.of(path).device) != (try? FileStatus.of("/proc/self/ns/net").device)
    else { return nil }
    do throws(SystemError) {
      let root = try FileDescriptor.open("/proc/\(try client.socket.peer().pid)/root", [.path, .directory])
      return OpenFile(try root.open(beneath: path, [.readOnly, .nonBlocking], resolve: [.inRoot]))
    } catch {
      // The child reports what is wrong with the path.
      return nil
    }
  }

  /// The network namespace of a running task of the same group; nil when there is none.
  private func sharedNetwork(of sandbox: Sandbox) throws(SupervisorError) -> OpenFile? {
    guard let group = sandbox.networkGroup else { return nil }
    for task in tasks.values where task.record.spec.sandbox.networkGroup == group {
      guard let process = task.process else { continue }
      switch task.phase {
      case .ending, .ended: continue
      case .starting, .running: break
      }
      // Opened first and asked afterwards: a process that still runs then is the one whose namespace this is.
      guard let namespace = try? FileDescriptor.open("/proc/\(task.record.pid)/ns/net"),
        let events = try? poll(process.handle.descriptor, .readable, timeoutMilliseconds: 0), events.isEmpty
      else { continue }
      return OpenFile(namespace)
    }
    return nil
  }

  /// Nothing runs yet: takes back what was made, and says why.
  private func undo(_ task: SupervisedTask, _ error: SystemError) throws(SupervisorError) {
    tasks[task.id] = nil
    forget(task)
    removeLater(task.record.cgroup)
    task.directory.discard()
    throw SupervisorError(.system, "start task \(task.id): \(error)")
  }

  /// A fault of the sandbox is the requester's, and is found before anything is made.
  private func check(_ spec: TaskSpec) throws(SupervisorError) -> Plan {
    guard TaskSpec.isValid(id: spec.id) else {
      throw SupervisorError(
        .invalidRequest,
        "task id \"\(spec.id)\": 1 to 128 letters, digits, \"-\", \"_\" or \".\", not starting with \".\"")
    }
    if tasks[spec.id] != nil {
      throw SupervisorError(.alreadyExists, "a task \(spec.id) runs here, or has ended and was not acknowledged")
    }
    if let logs = spec.logs,
      logs.task.isEmpty || logs.task.utf8.contains(UInt8(ascii: "/")) || logs.task.utf8.contains(0)
    {
      throw SupervisorError(.invalidRequest, "log name \"\(logs.task)\" must be one path component")
    }
    do {
      let plan = try Plan(spec.sandbox, terminal: spec.terminal)
      _ = try filters.filter(for: spec.sandbox)
      try cgroups.check(plan.limits, unavailable: unavailableLimits)
      return plan
    } catch {
      throw SupervisorError(.invalidRequest, "\(error)")
    }
  }

  private func newTask(_ spec: TaskSpec, cgroup: String, _ directory: TaskDirectory) -> SupervisedTask {
    let task = SupervisedTask(record: TaskRecord(spec: spec, cgroup: cgroup), directory: directory, phase: .starting)
    // Secrets are for the child alone: nothing of them stays here, and nothing is written down.
    task.record.spec.sandbox.files = []
    return task
  }

  private func prepare(_ spec: TaskSpec) throws(SupervisorError) -> SupervisedTask {
    let directory = runtime.task(spec.id)
    do {
      // Left over from a crash between mkdir and the first record: nothing was ever made for it.
      try directory.remove()
      try directory.create(withLogs: spec.logs != nil)
      // No record yet: until the child has its go, a crash leaves nothing that must be remembered.
      return newTask(spec, cgroup: group(of: spec), directory)
    } catch {
      throw SupervisorError(.system, "start task \(spec.id): \(error)")
    }
  }

  /// The path for the group of a task that gets no spare. Afterwards only the task's record says where its group is.
  func group(of spec: TaskSpec) -> String {
    if case .below(let parent)? = spec.sandbox.cgroupOverride { return "\(parent)/\(spec.id)" }
    return "\(cgroupName)/task/\(spec.id)"
  }

  // MARK: With a child that is there already

  /// Hands the task to a spare child. nil when there is none, or when it cannot have the task: then nothing is left of
  /// either.
  private func startInSpare(_ spec: TaskSpec, _ plan: Plan, _ mounts: [OpenFile]) -> SupervisedTask? {
    guard spec.logs != nil, let spare = takeSpare(for: plan) else { return nil }
    let directory = runtime.task(spec.id)
    do {
      if plan.hasOwnDevices {
        // The group has no device rules yet. While cgroup v1 takes them, no device can be opened, so the child still waits.
        var plan: Plan = plan
        try plan.addRules(for: spec.sandbox.devices)
        try cgroups.ensure(spare.cgroup, limits: plan.limits)
      }
      // As early as can be: everything else is done while the child builds the root.
      try order(spare, spec, mounts: mounts)
      Child.makePlaces(of: plan)
      do {
        try Files.rename(spare.directory.path, to: directory.path)
      } catch {
        // Left over from a crash, see `prepare`.
        try directory.remove()
        try Files.rename(spare.directory.path, to: directory.path)
      }
      let task = newTask(spec, cgroup: spare.cgroup, directory)
      task.record.pid = spare.pid
      task.record.startTime = spare.startTime
      task.process = spare.process
      task.report = spare.socket
      task.reportToken = spare.token
      sources[spare.token] = .report(task)
      tasks[spec.id] = task
      if !plan.hasOwnDevices && plan.limits != spare.preparation.limits {
        try cgroups.apply(plan.limits, to: spare.cgroup)
      }
      try letGo(task, plan)
      return task
    } catch {
      log("task \(spec.id): hand it to a prepared child: \(error), starting it without one")
      if let task = tasks.removeValue(forKey: spec.id) { forget(task) }
      discard(spare)
      directory.discard()
      return nil
    }
  }

  /// Lets go of what a start has opened.
  private func forget(_ task: SupervisedTask) {
    closeReport(of: task)
    if let process = task.keeper ?? task.process { unwatch(process.handle.descriptor.number, token: task.processToken) }
    forgetLogs(of: task)
  }

  // MARK: With a new child

  private func launch(
    _ task: SupervisedTask, _ plan: Plan, _ spec: TaskSpec, _ mounts: [OpenFile], _ network: OpenFile?,
    _ streams: [OpenFile]
  ) throws(SystemError) {
    let filter: SeccompFilter?
    var plan = plan
    try plan.addRules(for: spec.sandbox.devices)
    do {
      filter = try filters.filter(for: spec.sandbox)
    } catch {
      throw SystemError("compile the system call filter", task.id, .invalidArgument, advice: "\(error)")
    }
    // Open for reading and writing: the task itself keeps the pipe alive while no supervisor reads.
    let hasLogs = spec.logs != nil
    let out = try FileDescriptor.open(hasLogs ? task.directory.outputPath : "/dev/null", [.readWrite])
    let err = try FileDescriptor.open(hasLogs ? task.directory.errorPath : "/dev/null", [.readWrite])
    let status: FileDescriptor = try task.directory.createStatus()
    let pair = try UnixSocket.pair()
    let ours = UnixSocket(adopting: FileDescriptor(adopting: pair.first))
    let theirs = FileDescriptor(adopting: pair.second)
    let group = try openCgroup(task.record.cgroup, limits: plan.limits)
    guard
      try clone(task, plan, cgroup: group?.descriptor.number, status: status.number, pipes: [out.number, err.number])
    else {
      // Not our end of the socket: with it open the gate would never see that the supervisor is gone, and the child would
      // wait for ever, with the lock of the runtime directory, which no other supervisor could then take.
      var numbers: [Int32] = streams.map { $0.descriptor.number }
      if numbers.isEmpty { numbers = [null.descriptor.number, out.number, err.number] }
      numbers += [theirs.number, plan.usesInit ? status.number : null.descriptor.number, initProgram.descriptor.number]
      if let network { numbers.append(network.descriptor.number) }
      let kept: [Int32] = ChildDescriptors.keep(numbers + mounts.map { $0.descriptor.number })
      var resources = ChildResources(
        kept, cgroup: task.record.cgroup, isInCgroup: group != nil, templates: runtime.templatesPath, filter: filter)
      resources.mounts = Array(kept.suffix(mounts.count))
      Child.run(plan, resources, cgroups: cgroups)
    }
    do {
      if plan.usesInit { task.record.startTime = try Proc.startTime(pid: task.record.pid) }
      task.report = OpenSocket(ours)
      try letGo(task, plan)
    } catch {
      // The child waits at the gate or works on its sandbox: it must not become a task that nobody knows of.
      task.process?.handle.killAndReap()
      task.keeper?.handle.killAndReap()
      throw error
    }
  }

  /// Clones the task's first process. Returns true in the supervisor and false in that process.
  private func clone(_ task: SupervisedTask, _ plan: Plan, cgroup: Int32?, status: Int32, pipes: [Int32])
    throws(SystemError) -> Bool
  {
    if plan.usesInit {
      switch try cloneProcess(namespaces: plan.cloneNamespaces, cgroup: cgroup) {
      case .child: return false
      case .parent(let pid, let handle): (task.record.pid, task.process) = (pid, OpenProcess(handle))
      }
      return true
    }
    guard
      let pair = try Keeper.clone(
        namespaces: plan.cloneNamespaces, cgroup: cgroup, status: status, pipes: pipes,
        program: initProgram.descriptor.number)
    else { return false }
    (task.record.keeper, task.keeper) = pair.keeper
    (task.record.pid, task.record.startTime) = (pair.task.identity.pid, pair.task.identity.startTime)
    task.process = pair.task.process
    return true
  }

  /// Writes the task down, while its child builds the sandbox, and then lets the child become the task.
  private func letGo(_ task: SupervisedTask, _ plan: Plan) throws(SystemError) {
    assert(task.status.state == .starting, "no command runs before its task is recorded")
    guard let report = task.report else { return }
    task.record.startedNanoseconds = Clock.realtimeNanoseconds
    try task.openLogs()
    assert(task.record.spec.sandbox.files.isEmpty, "initial files hold secrets, which no record may have")
    try task.directory.create(task.record)

    // As in Nomad, the log files exist before the task, which may open them at once.
    task.output?.begin()
    task.error?.begin()

    let listeners: [OpenSocket] = plan.initTakesCommands ? [try task.directory.listenForCommands()] : []
    defer { withExtendedLifetime(listeners) {} }
    let passed: [Int32] = listeners.map { $0.socket.descriptor.number }

    // Written down: now the child may become the task. One that has failed before it came to the gate is gone
    // (EPIPE): its report and its end, which are watched from here on, say why.
    do { _ = try report.socket.send([1], descriptors: passed, blocking: true) } catch  where error.errno == .brokenPipe
    {}
    try watchProcess(of: task)
    if sources[task.reportToken] == nil {
      task.reportToken = try watch(report.socket.descriptor.number, .readable, .report(task))
    }
    try watchLogs(of: task)
  }

  func watchProcess(of task: SupervisedTask) throws(SystemError) {
    guard let process = task.keeper ?? task.process else { return }
    let source: Source = task.keeper == nil ? .process(task) : .keeper(task)
    task.processToken = try watch(process.handle.descriptor.number, .readable, source)
  }

  /// On v2 the group must be there before the clone; on v1 the child makes and enters it itself.
  func openCgroup(_ group: String, limits: CgroupLimits) throws(SystemError) -> OpenFile? {
    guard cgroups.clonesIntoGroup else { return nil }
    try cgroups.ensure(group, limits: limits)
    guard let directory = try cgroups.directory(group) else { return nil }
    return OpenFile(directory)
  }

  /// The child has said something, or its end of the socket has closed: it was executed, or has failed.
  func readReports(of task: SupervisedTask) {
    guard let report = task.report else { return }
    while true {
      // A socket of ours that cannot be read is as good as closed.
      guard let message = try? Self.nextReport(on: report.socket) else { break }
      if message.bytes.isEmpty {
        closeReport(of: task)
        if task.failure == nil { becameRunning(task) }
        return
      }
      if message.bytes == [Report.terminalKind] {
        relayTerminal(of: task, message.descriptors.map { OpenFile(FileDescriptor(adopting: $0)) })
        continue
      }
      if serveListener(of: message) { continue }
      guard let record = Report(decoding: message.bytes) else { continue }
      if record.isFailure {
        task.failure = record
      } else if task.record.notes.count < 32 {
        task.record.notes.append("\(record)")
      }
    }
  }

  /// Hands the listener that a child has sent to the broker; false for any other message.
  func serveListener(of message: UnixSocket.Message) -> Bool {
    guard message.bytes == [Report.listenerKind], let number = message.descriptors.first else { return false }
    do { try broker.serve(FileDescriptor(adopting: number)) } catch {
      log("serve raw sockets and mknod: \(error), ignoring")
    }
    return true
  }

  /// The next message of a child; nil when none waits.
  ///
  /// A child that fails before it has taken its go from the socket leaves that byte unread: the kernel then says
  /// ECONNRESET, once and ahead of the reports that the child sent before (unix(7) does not say so; net/unix/af_unix.c,
  /// unix_release_sock).
  static func nextReport(on socket: borrowing UnixSocket) throws(SystemError) -> UnixSocket.Message? {
    do {
      return try socket.receive(capacity: 4096, blocking: false)
    } catch  where error.errno == .connectionReset {
      return try socket.receive(capacity: 4096, blocking: false)
    }
  }

  func closeReport(of task: SupervisedTask) {
    guard let report = task.report else { return }
    unwatch(report.socket.descriptor.number, token: task.reportToken)
    task.report = nil
    restBeforeSpares()
  }

  /// Also for a child that was killed before it could say anything: it was started, and then ended.
  func becameRunning(_ task: SupervisedTask) {
    guard case .starting = task.phase else { return }
    task.phase = .running
    task.record.isRunning = true
    // Only what is nice to know changed since the record was written: an adopter looks at the process anyway.
    if !task.record.notes.isEmpty {
      logFailure(of: "task \(task.id): record its notes") { try task.directory.write(task.record) }
    }
    if let starter = task.starter, let client = clients[starter.client] {
      send(.task(task.status), to: client, number: starter.request)
    }
    task.starter = nil
    watchMemory(of: task)
    if task.output?.isBusy == true || task.error?.isBusy == true { expectUnreadOutput() }
    broadcast(.started(task.status))
  }
}
