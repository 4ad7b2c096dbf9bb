import Isolation
import Linux

/// The node's supervisor: one thread, one epoll loop. It owns every task's process, log streams and records; clients
/// come and go. Nothing it does waits for a task, a client or a disk: set-up runs in the cloned child, file writes on
/// the writer thread.
///
/// This file has the loop and its events; the extensions beside it have the rest.
final class SupervisorServer {
  /// What a token of the event queue stands for.
  enum Source {
    case listener
    case signals
    case writer
    case client(ClientConnection)
    case report(SupervisedTask)
    case process(SupervisedTask)
    case keeper(SupervisedTask)
    case log(SupervisedTask, LogStream)
    case memory(SupervisedTask)
    case spare(Spare)
    case mounts
    case sessionReport(ExecSession)
    case sessionProcess(ExecSession)
    case sessionAnswer(ExecSession)
  }

  let runtime: RuntimeDirectory
  let cgroups: any CgroupDriver
  /// Limits that tasks cannot have here, and why: what the kernel offers does not change while it runs.
  private(set) lazy var unavailableLimits = cgroups.unavailable(in: "\(cgroupName)/task")
  /// `serai`: holds `supervisor` and `task`.
  let cgroupName: String
  let executable: String
  let initProgram: OpenFile
  let null: OpenFile
  let filters: FilterCache
  let broker: CallBroker = CallBroker()
  let queue: EventQueue
  let listener: OpenSocket
  let lock: OpenFile
  let signals: SignalQueue
  let writer: PipeWriter
  var sources: [UInt64: Source] = [:]
  var nextToken: UInt64 = 1
  var tasks: [String: SupervisedTask] = [:]
  var clients: [UInt64: ClientConnection] = [:]
  var isStopping = false
  /// systemd is stopping the scope; see ScopeShutdown.swift.
  var isShuttingDown: Bool = false
  var upgradeTo: String?
  /// Children that wait for a task, what kinds of them are wanted, most recent first, and when they are made.
  var spares: [Spare] = []
  var wantedSpares: [WantedSpare] = []
  var spareAt: Int64?
  /// The spare child that has read the request which is being served, by its token.
  var announcedTo: UInt64?
  /// How many files of `UsageFiles` are open, and how many may be: the descriptors are for tasks first.
  var keptUsageFiles = 0
  let usageFileLimit: Int
  /// /proc/self/mountinfo, which can be asked whether it has changed.
  let mountTable: OpenFile
  var hostNumbers = HostNumbers()
  /// Groups of no task that are to be removed.
  var strayGroups: Set<String> = []
  /// When the loop must look at ending tasks again (CLOCK_MONOTONIC); nil: nothing to look at.
  var wakeAt: Int64?
  /// When `releaseEndedTasks` is due.
  var releaseAt: Int64?
  /// The log streams that wait for their pace or for space, by token, and when each goes on.
  private var pausedLogs: [UInt64: Int64] = [:]
  /// How long this process stays when nobody needs it, and since when nobody does; see Idling.swift.
  let idleLimitNanoseconds: Int64
  var idleSince: Int64?

  init(
    runtime: RuntimeDirectory, cgroups: any CgroupDriver, cgroupName: String, executable: String,
    idleLimitNanoseconds: Int64, listener: consuming UnixSocket, lock: consuming FileDescriptor
  ) throws(SystemError) {
    self.runtime = runtime
    self.cgroups = cgroups
    self.cgroupName = cgroupName
    self.executable = executable
    self.idleLimitNanoseconds = idleLimitNanoseconds
    usageFileLimit = Int(clamping: try CurrentProcess.limit(ResourceLimit.Resource.openFiles.rawValue).hard / 5 * 2)
    self.listener = OpenSocket(listener)
    self.lock = OpenFile(lock)
    let queue = try EventQueue()
    // SIGHUP too: the session that started us may end.
    let signals = try SignalQueue([1, 2, 15, SystemdScope.stopSignal])
    initProgram = OpenFile(try FileDescriptor.inTaskInit())
    null = OpenFile(try FileDescriptor.open("/dev/null", [.readWrite]))
    mountTable = OpenFile(try FileDescriptor.open("/proc/self/mountinfo"))
    do {
      filters = try FilterCache()
    } catch {
      throw SystemError("compile the system call filter", "", .invalidArgument, advice: "\(error)")
    }
    Child.rehearse(cgroups: cgroups)
    // Last: from here on there are two threads.
    let writer = try PipeWriter()
    self.queue = queue
    self.signals = signals
    self.writer = writer
    try watch(self.listener.socket.descriptor.number, .readable, .listener)
    try watch(self.signals.descriptor.number, .readable, .signals)
    try watch(self.writer.descriptor.number, .readable, .writer)
    try watch(mountTable.descriptor.number, .priority, .mounts)
  }

  @discardableResult
  func watch(_ fd: Int32, _ interest: EventQueue.Interest, _ source: Source) throws(SystemError) -> UInt64 {
    let token = nextToken
    nextToken += 1
    try queue.add(fd, interest, token: token)
    sources[token] = source
    return token
  }

  /// Forgets a token; the descriptor must still be open.
  func unwatch(_ fd: Int32, token: UInt64) {
    guard sources.removeValue(forKey: token) != nil else { return }
    // It is in the queue: it was added when the token was made, and is open.
    try? queue.remove(fd)
  }

  /// Runs until it is told to end. Returns the program to become, if any.
  func run() throws(SystemError) -> String? {
    while !isStopping && upgradeTo == nil {
      let now = Clock.monotonicNanoseconds
      let idleUntil = idleDeadline(now)
      let next = [wakeAt, releaseAt, idleUntil, pausedLogs.values.min()].compactMap(\.self).min()
      let timeout = next.map { Int32(clamping: max(0, ($0 - now + 999_999) / 1_000_000)) }
      for event in try queue.wait(timeoutMilliseconds: timeout) { handle(event) }
      if let due = wakeAt, Clock.monotonicNanoseconds >= due {
        wakeAt = nil
        for task in tasks.values { progress(task) }
        makeSpares()
        removeStrayGroups()
        if isShuttingDown { continueShutdown() }
      }
      resumePausedLogs()
      if let releaseAt, Clock.monotonicNanoseconds >= releaseAt { releaseEndedTasks() }
      if let idleUntil, Clock.monotonicNanoseconds >= idleUntil { endUnlessNeeded() }
    }
    discardSpares()
    if idleSince != nil && upgradeTo == nil { removeOwnTraces() }
    return upgradeTo
  }

  func wake(inMilliseconds delay: Int64) {
    let at = Clock.monotonicNanoseconds + delay * 1_000_000
    wakeAt = min(wakeAt ?? at, at)
  }

  private func handle(_ event: EventQueue.Event) {
    // A token may have gone with an earlier event of the same round.
    guard let source = sources[event.token] else { return }
    switch source {
    case .listener: acceptClients()
    case .signals: takeSignals()
    case .writer: takeOutcomes()
    case .client(let client): serve(client, event.events)
    case .report(let task): readReports(of: task)
    case .process(let task): processEnded(task)
    case .keeper(let task): keeperEnded(task)
    case .log(let task, let stream):
      pump(stream, token: event.token, atMost: task.pacesLogs ? task.logPace.largestWrite : .max)
    case .memory(let task): checkMemoryKills(of: task)
    case .spare(let spare): readReport(of: spare)
    case .mounts: if areSparesOutdated { replaceSpares() }
    case .sessionReport(let session): readReports(of: session)
    case .sessionProcess(let session): processEnded(session)
    case .sessionAnswer(let session): readAnswer(of: session)
    }
  }

  private func takeSignals() {
    // A signalfd read fails only when it is closed.
    while let signal = try? signals.next() {
      if signal == 15 || signal == 2 { isStopping = true }
      if signal == SystemdScope.stopSignal, CgroupPath.isScope(cgroupName) {
        isShuttingDown = true
        wake(inMilliseconds: 0)
      }
    }
  }

  // MARK: Logs

  func watchLogs(of task: SupervisedTask) throws(SystemError) {
    for stream in [task.output, task.error] {
      guard let stream else { continue }
      stream.token = try watch(stream.pipe.number, [.readable, .oneShot], .log(task, stream))
    }
  }

  /// Lets go of a task's streams, also of one that has not come to its end: whoever has its other end does not belong to
  /// the task any more.
  func forgetLogs(of task: SupervisedTask) {
    for stream in [task.output, task.error] {
      guard let stream, !stream.isFinished else { continue }
      // The writer thread has its descriptors in hand: it goes with the job's outcome.
      stream.isAbandoned = true
      if !stream.isBusy { unwatch(stream.pipe.number, token: stream.token) }
    }
    task.output = nil
    task.error = nil
  }

  /// Bytes wait: one job to the writer thread. The descriptor is silent until the job is done.
  func pump(_ stream: LogStream, token: UInt64, atMost limit: Int = .max) {
    guard !stream.isBusy, !stream.isFinished else { return }
    let job = stream.nextJob(now: Clock.monotonicNanoseconds)
    stream.isBusy = true
    expectUnreadOutput()
    do {
      try writer.submit(
        token: token, pipe: stream.pipe.number, file: job.file, offset: job.offset, count: min(job.count, limit),
        untilLineEnd: job.untilLineEnd, timeIndex: job.timeIndex)
    } catch {
      // The queue is full: more than 4,096 streams are waiting for a disk. Ask again when one is done.
      stream.isBusy = false
      rearm(stream, token)
    }
  }

  private func rearm(_ stream: LogStream, _ token: UInt64) {
    // The descriptor is open and in the queue as long as its source exists.
    try? queue.modify(stream.pipe.number, [.readable, .oneShot], token: token)
  }

  private func resumePausedLogs() {
    for (token, due) in pausedLogs where due <= Clock.monotonicNanoseconds {
      pausedLogs[token] = nil
      if case .log(_, let stream)? = sources[token] { rearm(stream, token) }
    }
  }

  private func takeOutcomes() {
    writer.drain()
    let now = Clock.monotonicNanoseconds
    while let outcome = writer.next() {
      guard case .log(let task, let stream)? = sources[outcome.token] else { continue }
      stream.finished(moved: outcome.moved, isAtLineEnd: outcome.isAtLineEnd, errno: outcome.errno, now: now)
      task.logPace.wrote(outcome.moved, now: now)
      let resumeAt: Int64 = max(stream.retryAt, task.pacesLogs ? task.logPace.nextWriteAt : 0)

      if stream.isAbandoned {
        unwatch(stream.pipe.number, token: outcome.token)
      } else if stream.isFinished {
        unwatch(stream.pipe.number, token: outcome.token)
        progress(task)
      } else if resumeAt > now {
        pausedLogs[outcome.token] = resumeAt
      } else {
        rearm(stream, outcome.token)
      }
    }
  }
}

/// Compiled system call filters: the standard one from the start, others from their first task on.
final class FilterCache {
  private struct Key: Hashable {
    var policy: SeccompPolicy
    var allowsForeignABI: Bool
    /// Only profiles and the container filter depend on them.
    var capabilities: UInt64 = 0
    var guardsProcesses = false
  }
  private var filters: [Key: SeccompFilter] = [:]
  /// Profiles are few; a client that sends ever new ones does not make us grow.
  private static let limit = 32

  init() throws(SandboxError) { _ = try standard(allowsForeignABI: true) }

  /// What tasks have that ask for nothing else.
  func standard(allowsForeignABI: Bool) throws(SandboxError) -> SeccompFilter {
    let key: Key = Key(policy: .standard, allowsForeignABI: allowsForeignABI)
    if let known = filters[key] { return known }
    let filter: SeccompFilter = try SeccompFilter.standard(allowsForeignABI: allowsForeignABI)
    filters[key] = filter
    return filter
  }

  /// The filter for a task; nil when it has none.
  func filter(for sandbox: Sandbox) throws(SandboxError) -> SeccompFilter? {
    var key = Key(policy: sandbox.seccomp, allowsForeignABI: sandbox.allowsForeignABI)
    if sandbox.seccomp != .standard && sandbox.seccomp != .unconfined {
      key.capabilities =
        try sandbox.capabilities.map { names throws(SandboxError) in try Capability.mask(of: names) } ?? .max
    }
    key.guardsProcesses = sandbox.isAmongHostProcesses
    if let known = filters[key] { return known }
    let made = try SeccompFilter.compile(
      key.policy, allowsForeignABI: key.allowsForeignABI, capabilities: key.capabilities,
      guardsProcesses: key.guardsProcesses)
    if filters.count < Self.limit { filters[key] = made }
    return made
  }
}
