import Isolation
import Linux

/// A child that was cloned ahead: it has its namespaces, cgroup, /proc, /sys, pipes and runtime directory, has taken the
/// steps that do not depend on whose task it is, and waits. It has no right that the supervisor's child does not have
/// while it builds a sandbox, and runs no code of anybody's. When the supervisor goes, however it goes, the socket between
/// them closes and the child ends.
///
/// Its mount namespace shows the host as it was when the child was cloned: what is mounted later it does not see, and what
/// is unmounted later it keeps busy. So it is let go of as soon as the host's mounts change.
final class Spare {
  let beginning: Plan
  let preparation: Preparation
  let directory: TaskDirectory
  let cgroup: String
  let pid: Int32
  let startTime: UInt64
  let process: OpenProcess
  let socket: OpenSocket
  /// The host's name when it was cloned, which a task without a name of its own is to have.
  let hostname: String
  /// The host's mount table when it was cloned, without namespace files.
  var hostMounts: [UInt8] = []
  var token: UInt64 = 0
  /// It has taken its steps and waits.
  var isReady = false

  init(
    beginning: Plan, preparation: Preparation, directory: TaskDirectory, cgroup: String, pid: Int32, startTime: UInt64,
    process: OpenProcess,
    socket: OpenSocket, hostname: String
  ) {
    self.beginning = beginning
    self.preparation = preparation
    self.directory = directory
    self.cgroup = cgroup
    self.pid = pid
    self.startTime = startTime
    self.process = process
    self.socket = socket
    self.hostname = hostname
  }
}

/// A kind of task that a child is to wait for.
struct WantedSpare {
  /// What all tasks of the kind have alike.
  var beginning: Plan
  /// What the next one is expected to have.
  var preparation: Preparation
  /// The ids of the task that was started last.
  var last: UserNamespace?

  /// After a task of the kind was started.
  ///
  /// Allocations get their ranges of ids in order, so the next one's is as far from this one's as this one's is from that
  /// of the task before; tasks of one allocation, and those that are started again, have the same.
  init(after plan: Plan, last: UserNamespace?) {
    beginning = plan.beginning
    preparation = Preparation(like: plan)
    guard let range = preparation.userNamespace else { return }
    self.last = range
    let step = last.map { range.firstID &- $0.firstID } ?? range.count
    var next: UserNamespace = range
    next.firstID &+= step
    if range.firstHighID != 0 {
      next.firstHighID &+= last.map { range.firstHighID &- $0.firstHighID } ?? UserNamespace.highCount
    }
    // What cannot be a range is not expected either.
    if next.hostRanges.allSatisfy({ $0.lowerBound >= 65536 && $0.upperBound <= UInt64(UInt32.max) }) {
      preparation.userNamespace = next
    }
  }
}

// Spare children: most of a start's time goes into what all tasks have alike, and is spent before anybody asks.
extension SupervisorServer {
  /// So many kinds of tasks have a spare child, those that were started last: one each.
  private static let kinds = 2
  /// After a start: a burst of them shall not compete with the making of spares.
  private static let restNanoseconds: Int64 = 4_000_000
  /// Mounts often come and go several at a time.
  private static let restAfterMountNanoseconds: Int64 = 200_000_000

  /// A task like this one is being started: the next one may find a child.
  func wantSpare(like plan: Plan) {
    guard plan.canBegin else { return }
    let before = wantedSpares.first { $0.beginning == plan.beginning }
    let wanted = WantedSpare(after: plan, last: before?.last)
    wantedSpares.removeAll { $0.beginning == wanted.beginning }
    wantedSpares.insert(wanted, at: 0)
    if wantedSpares.count > Self.kinds { wantedSpares.removeLast() }
  }

  /// A start is over, however it went: from now on there may be time for the next spare.
  func restBeforeSpares() {
    if wantedSpares.isEmpty { return }
    spareAt = Clock.monotonicNanoseconds + Self.restNanoseconds
    wake(inMilliseconds: Self.restNanoseconds / 1_000_000)
  }

  /// Makes one that is missing, if the time has come; lets go of those that nobody wants any more.
  func makeSpares() {
    guard let at = spareAt, !isStopping, upgradeTo == nil else { return }
    let now = Clock.monotonicNanoseconds
    if now < at { return wake(inMilliseconds: (at - now + 999_999) / 1_000_000) }
    spareAt = nil
    // The last of many starts at once comes back here when it is over.
    let isStarting = tasks.values.contains { task in if case .starting = task.phase { true } else { false } }
    if isStarting { return }
    if (try? haveMountsChanged()) != false { return replaceSpares() }
    for spare in spares where !wantedSpares.contains(where: { $0.beginning == spare.beginning }) { discard(spare) }
    for wanted in wantedSpares where !spares.contains(where: { $0.beginning == wanted.beginning }) {
      do {
        try makeSpare(wanted)
      } catch {
        // Tasks start without one, and say what is wrong. Not tried again before the next start.
        log("prepare a child for the next task: \(error), ignoring")
      }
    }
  }

  private func makeSpare(_ wanted: WantedSpare) throws(SystemError) {
    let beginning = wanted.beginning
    let filter: SeccompFilter
    do throws(SandboxError) { filter = try filters.standard(allowsForeignABI: beginning.filtersForeignABI) } catch {
      throw SystemError("compile the system call filter", "", .invalidArgument, advice: "\(error)")
    }
    // No task's id begins with a dot, and the clock never says the same twice.
    let name = ".spare-\(Clock.monotonicNanoseconds)"
    let directory = runtime.task(name)
    let cgroup = "\(cgroupName)/task/\(name)"
    let preparation = wanted.preparation
    do {
      try directory.create(withLogs: true)
      let out = try FileDescriptor.open(directory.outputPath, [.readWrite])
      let err = try FileDescriptor.open(directory.errorPath, [.readWrite])
      let status = try directory.createStatus()
      let pair = try UnixSocket.pair()
      let ours = UnixSocket(adopting: FileDescriptor(adopting: pair.first))
      let theirs = FileDescriptor(adopting: pair.second)
      let group = try openCgroup(cgroup, limits: preparation.limits)
      let hostname = try CurrentProcess.hostname()
      let hostMounts = try Self.fileSystemMounts()
      switch try cloneProcess(namespaces: beginning.cloneNamespaces, cgroup: group?.descriptor.number) {
      case .child:
        let numbers: [Int32] = [
          null.descriptor.number, out.number, err.number, theirs.number, status.number, initProgram.descriptor.number,
        ]
        let kept = ChildDescriptors.keep(numbers, renewsTable: false)
        let resources = ChildResources(
          kept, cgroup: cgroup, isInCgroup: group != nil, templates: runtime.templatesPath, filter: filter)
        let child = Child.begin(beginning, resources, cgroups: cgroups, preparing: preparation)
        // Moved, not copied: what it holds for a while must go when it lets go of it.
        SpareChild.waitForTask(consume child, on: resources.report)
      case .parent(let pid, let handle):
        let spare = Spare(
          beginning: beginning, preparation: preparation, directory: directory, cgroup: cgroup, pid: pid,
          startTime: try Proc.startTime(pid: pid),
          process: OpenProcess(handle), socket: OpenSocket(ours), hostname: hostname)
        spare.hostMounts = hostMounts
        spares.append(spare)
        // The clone has the pages of this process, too: each has to be copied when it is written to first.
        SpareChild.rehearse()
        spare.token = try watch(spare.socket.socket.descriptor.number, .readable, .spare(spare))
      }
    } catch {
      directory.discard()
      removeLater(cgroup)
      throw error
    }
  }

  /// A client has sent this: if it asks for a start, the child that will most likely get the task reads it while this
  /// process does the same.
  func announce(_ message: [UInt8]) {
    announcedTo = nil
    // The one that was made last is of the kind that was started last.
    guard let spare = spares.last(where: \.isReady), Request.isStart(message) else { return }
    let wasSent = try? Channel.send(SpareOrder.read(message).encoded, over: spare.socket.socket, blocking: false)
    if wasSent == true { announcedTo = spare.token }
  }

  /// Hands a task to one; what it needs to know of it goes ahead, if it was not the one that was expected.
  func order(_ spare: Spare, _ spec: TaskSpec, mounts: [OpenFile]) throws(SystemError) {
    if announcedTo != spare.token {
      let request = Numbered<Request>(number: 0, body: .start(spec)).encoded
      _ = try Channel.send(SpareOrder.read(request).encoded, over: spare.socket.socket, blocking: true)
    }
    // The namespace was mounted after the child was cloned, so the child cannot open it by its path.
    var files = mounts
    if let path = spec.sandbox.networkNamespace { files.append(OpenFile(try FileDescriptor.open(path))) }
    try withExtendedLifetime(files) { () throws(SystemError) in
      _ = try Channel.send(
        SpareOrder.begin.encoded, descriptors: files.map { $0.descriptor.number },
        over: spare.socket.socket, blocking: true)
    }
  }

  /// The one that can go on with a plan; it is no spare any more, but what it says is still taken for a spare's.
  func takeSpare(for plan: Plan) -> Spare? {
    if spares.isEmpty { return nil }
    if (try? haveMountsChanged()) != false { replaceSpares() }
    let hostname = try? CurrentProcess.hostname()
    for spare in spares where spare.hostname != hostname { discard(spare) }
    for spare in spares where !spare.isReady { readReport(of: spare) }
    // Somebody may have ended one whose socket has not been looked at since.
    for spare in spares {
      let events = try? poll(spare.process.handle.descriptor, .readable, timeoutMilliseconds: 0)
      if events?.isEmpty != true { discard(spare) }
    }
    guard let index = spares.firstIndex(where: { $0.isReady && plan.canGoOn(from: $0.beginning) }) else { return nil }
    return spares.remove(at: index)
  }

  /// Whether something was mounted or unmounted on the host since this was asked last.
  private func haveMountsChanged() throws(SystemError) -> Bool {
    try poll(mountTable.descriptor, .priority, timeoutMilliseconds: 0).contains(.priority) && areSparesOutdated
  }

  /// After a change of the mount table: whether it was more than network namespaces coming and going, which happens
  /// with every bridge allocation and is of no concern to a spare.
  var areSparesOutdated: Bool {
    if spares.isEmpty { return false }
    guard let now = try? Self.fileSystemMounts() else { return true }
    return spares.contains { $0.hostMounts != now }
  }

  /// The lines of the mount table without those of namespace files.
  private static func fileSystemMounts() throws(SystemError) -> [UInt8] {
    let lines = try Files.read("/proc/self/mountinfo", limit: 64 << 20).split(separator: UInt8(ascii: "\n"))
    let namespaceEnding = Array(" - nsfs nsfs rw".utf8)
    return lines.filter { !$0.suffix(namespaceEnding.count).elementsEqual(namespaceEnding) }.flatMap { $0 }
  }

  /// Lets go of all, which see the host's mounts as they were; others are made when the mounts have come to rest.
  func replaceSpares() {
    for spare in spares { discard(spare) }
    if wantedSpares.isEmpty { return }
    spareAt = Clock.monotonicNanoseconds + Self.restAfterMountNanoseconds
    wake(inMilliseconds: Self.restAfterMountNanoseconds / 1_000_000)
  }

  /// It has said something: that it is ready, or why it cannot be had; or it has ended.
  func readReport(of spare: Spare) {
    do {
      guard let message = try Self.nextReport(on: spare.socket.socket) else { return }
      if message.bytes == [Report.readyKind] {
        spare.isReady = true
        return
      }
      if let report = Report(decoding: message.bytes) {
        log("prepare a child for the next task: \(report), ignoring")
      }
    } catch {
      log("read the report of a prepared child: \(error), ignoring")
    }
    discard(spare)
  }

  /// Ends one that nobody takes. It may be amidst its steps.
  func discard(_ spare: Spare) {
    spares.removeAll { $0 === spare }
    unwatch(spare.socket.socket.descriptor.number, token: spare.token)
    spare.process.handle.killAndReap()
    spare.directory.discard()
    removeLater(spare.cgroup)
  }

  /// All of them, and what they had: before this program ends or becomes another one.
  func discardSpares() {
    wantedSpares = []
    for spare in spares { discard(spare) }
    let deadline = Clock.monotonicNanoseconds + 1_000_000_000
    while !strayGroups.isEmpty && Clock.monotonicNanoseconds < deadline {
      removeStrayGroups()
      if !strayGroups.isEmpty { Clock.sleep(nanoseconds: 1_000_000) }
    }
  }

  /// Removes a group that no task has, as soon as what is in it has gone.
  func removeLater(_ group: String) {
    strayGroups.insert(group)
    removeStrayGroups()
  }

  func removeStrayGroups() {
    for group in strayGroups {
      // Its name may be a task's by now.
      if tasks.values.contains(where: { $0.record.cgroup == group }) {
        strayGroups.remove(group)
        continue
      }
      try? cgroups.kill(group)
      if (try? cgroups.remove(group)) != nil { strayGroups.remove(group) }
    }
    if !strayGroups.isEmpty { wake(inMilliseconds: 20) }
  }
}

/// The child's side.
enum SpareChild {
  /// Does once what becoming a task begins with, for nobody. A clone has none of the program's pages and shares its memory with
  /// its parent until it writes to it, a page at a time: that takes time for which nobody waits now.
  static func rehearse() {
    var sandbox = Sandbox(
      command: Command("sh", arguments: ["-c"], environment: (0..<16).map { "NAME_\($0)=\($0)" }))
    sandbox.root = Root(taskDirectory: "/task", layersDirectory: "/layers")
    sandbox.userNamespace = UserNamespace(firstID: 1 << 20)
    sandbox.mounts = (0..<4).map { .bind("/directory/\($0)", at: "/\($0)") }
    let spec = TaskSpec(id: "rehearsal", sandbox: sandbox, logs: LogSpec(directory: "/", task: "rehearsal"))
    _ = plan(of: Numbered<Request>(number: 1, body: .start(spec)).encoded)
  }

  private static func plan(of request: [UInt8]) -> Plan? {
    guard case .start(let spec) = try? Numbered<Request>(decoding: request).body else { return nil }
    return try? Plan(spec.sandbox)
  }

  /// Waits for the task and becomes it; ends when the supervisor has gone.
  static func waitForTask(_ child: consuming Child, on number: Int32) -> Never {
    (consume child).goOn {
      do {
        let socket = UnixSocket(adopting: try FileDescriptor.duplicate(of: number))
        rehearse()
        _ = try socket.send([Report.readyKind], blocking: true)
        var plan: Plan?
        while case .message(let received) = try Channel.receive(from: socket, blocking: true) {
          switch SpareOrder(decoding: received.bytes) {
          case .read(let request): plan = self.plan(of: request)
          case .begin:
            // The supervisor has made the same plan: there is one.
            guard let plan else { exitNow(126) }
            return Child.Order(plan: plan, descriptors: received.descriptors)
          }
        }
      } catch {
        // Nobody is left to tell.
      }
      exitNow(126)
    }
  }
}

/// What a spare child is told.
enum SpareOrder {
  /// To read a client's request for a start, as it has come. Perhaps another child gets the task.
  case read([UInt8])
  /// To become the task of the request that it has read last.
  case begin

  var encoded: [UInt8] {
    switch self {
    case .read(let request): [0] + request
    case .begin: [1]
    }
  }
  init(decoding bytes: [UInt8]) {
    self = bytes.first == 0 ? .read(Array(bytes.dropFirst())) : .begin
  }
}
