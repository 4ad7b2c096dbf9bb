import Isolation
import Linux

@testable import Supervisor

/// Values that together use every field and every case of the supervisor's encoding.
enum WireSamples {
  static var command: Command {
    Command(
      "/bin/x", arguments: ["", "ä"], environment: ["A=b", "KEY=c"], workingDirectory: "/w", taskDirectory: "/t")
  }

  static var image: ImageRoot {
    var image = ImageRoot(layers: ["/1", "/2"])
    image.additionalGroups = ["audio"]
    image.showsSystemPaths = true
    image.isHardened = true
    image.keepsInputOpen = true
    image.marker = "/.m"
    return image
  }

  static var root: Root {
    var usr = ChrootEntry("/usr")
    usr.bind = BindIDs(onlyOwner: nil, groups: [0, 7])
    usr.writableDirectories = ["/usr/j"]
    usr.snapshots = ["/usr/b": "/s/2", "/usr/a": "/s/1"]

    var moved = ChrootEntry("/a", "/b")
    moved.bind = BindIDs(onlyOwner: 5, groups: [5])
    moved.hiddenTargets = ["/b/d"]
    var root = Root(taskDirectory: "/t", layersDirectory: "/l", entries: [usr, moved])
    root.stagingDirectory = "/g"
    return root
  }

  static var mounts: [Mount] {
    var volume = Mount.bind("/v", at: "/w", hasTaskIDs: true)
    volume.recursive = true
    volume.trustedPrefix = "/"
    volume.propagation = .shared
    volume.isGivenToUser = true
    volume.isFilledFromImage = true
    volume.isPersistent = true

    var overlay = Mount(source: .rootPath("/r"), target: "/o", attributes: [.noSetuid])
    overlay.overlayLayer = "/u"
    overlay.allowsDevices = true
    overlay.hasModeOfTarget = true

    return [
      volume, overlay, .bind("/h", at: "/i", readOnly: true), .bind("/own", at: "/o", hasTaskIDs: true),
      .temporary(at: "/s", sizeBytes: 5, permissions: 0o700),
      Mount(source: .handedOver, target: "/secrets", attributes: [.noExecute]),
    ]
  }

  static var limits: CgroupLimits {
    var rates = DiskRates()
    rates.devices = ["7:0", "8:16"]
    rates.readBytes = 1
    rates.writeBytes = 2
    rates.readOperations = 3
    rates.writeOperations = 4

    var limits = CgroupLimits()
    limits.cpuQuotaMicroseconds = 9
    limits.cpus = "0-1"
    limits.memoryBytes = 1 << 40
    limits.memoryReservationBytes = 8
    limits.oomKillsAll = true
    limits.swapBytes = 6
    limits.pids = nil
    limits.ioWeight = 7
    limits.diskRates = rates
    limits.hugePages = [HugePageLimit(size: "2MB", bytes: 1 << 21)]
    limits.devices = [
      DeviceRule(isBlock: true, major: 8, minor: nil), DeviceRule(major: 1, minor: 0, isReadOnly: true),
    ]
    return limits
  }

  static var sandbox: Sandbox {
    var ids = UserNamespace(firstID: 1 << 20, firstHighID: 1 << 31)
    ids.include([2_000_000, 3_000_000])
    var numbered = DeviceNode("/dev/c")
    numbered.number = DeviceNumber(isBlock: true, major: 0, minor: 3)

    var sandbox = Sandbox(command: command)
    sandbox.root = root
    sandbox.mounts = mounts
    sandbox.limits = limits
    sandbox.networkNamespace = "/n"
    sandbox.networkGroup = "g"
    sandbox.userNamespace = ids
    sandbox.keptOwner = KeptOwner(uid: 1, gid: 2)
    sandbox.lowPorts = LowPorts(closed: 4, own: [80, 443], isForAllUsers: true)
    sandbox.allowsUserNamespaces = true
    sandbox.allowsRawSockets = true
    sandbox.allowsNewNodes = true
    sandbox.isRootReadOnly = true
    sandbox.lxcfsDirectory = "/x"
    sandbox.files = [InitialFile(path: "/s/f", content: [0, 255], permissions: 0o400)]
    sandbox.sysctls = [Sysctl("net.core.somaxconn", "9")]
    sandbox.devices = [DeviceNode("/dev/a", at: "/dev/b", readOnly: true), numbered]
    sandbox.searchPaths = ["/p"]
    sandbox.directoryAccount = Account(name: "u", uid: 3, gid: 4, groups: [5, 6], home: "/h")
    sandbox.deniedUserIDs = [0...9, 100...200]
    sandbox.deniedGroupIDs = [0...0]
    sandbox.capabilities = ["chown"]
    sandbox.ambientCapabilities = []
    sandbox.seccomp = .profile("{}")
    sandbox.projectLock = .ids
    sandbox.allowsForeignABI = true
    sandbox.landlock = .required
    sandbox.cgroupOverride = .controllers(["pids": "x", "memory": "y=z", "cpu": ""])
    sandbox.resourceLimits = [ResourceLimit(.openFiles, soft: 10, hard: .max)]
    sandbox.oomScoreAdjustment = -500
    sandbox.hostname = "h"
    return sandbox
  }

  /// Each differs from the plainest sandbox in what `sandbox` cannot have as well.
  static var variants: [Sandbox] {
    let plain = Sandbox.unconfined(Command("y"))

    var standard = plain
    standard.seccomp = .standard
    standard.capabilities = []
    standard.limits.devices = []
    standard.logsRefusedCalls = true
    standard.cgroupOverride = .below("a/b")

    var container = plain
    container.seccomp = .container
    container.root = Root(taskDirectory: "/t", layersDirectory: "/l", entries: [])
    container.root?.image = image

    var gVisor = container
    gVisor.seccomp = .strictContainer
    gVisor.root?.image = ImageRoot(layers: [])
    gVisor.root?.image?.runsc = "/r"
    gVisor.root?.image?.isPrivileged = true
    gVisor.root?.image?.hasTerminal = true
    return [plain, standard, container, gVisor]
  }

  static var spec: TaskSpec {
    var spec = TaskSpec(id: "a.b", sandbox: sandbox, logs: LogSpec(directory: "/l", task: "b", maxFiles: 2))
    spec.logs?.timesDirectory = "/m"
    spec.secretVariables = ["KEY"]
    spec.isAttached = true
    spec.terminal = TerminalSize(rows: 24, columns: 80)
    spec.stop = StopPolicy(signal: 2, timeoutNanoseconds: 5, group: "a", rank: 1)
    return spec
  }

  static var requests: [Request] {
    [
      .hello(version: 1), .start(spec), .list, .signal(id: "x", 15), .kill(id: "x"), .acknowledge(id: "x"),
      .statistics(id: "x"), .shutdown, .upgrade(executable: "/x"), .endCommand(request: 3),
      .execute(id: "x", Command("sh"), user: "nobody", terminal: true),
      .execute(id: "x", Command("sh"), user: nil, terminal: false), .usage(ids: ["x", "y"]), .usage(ids: []),
    ] + variants.map { .start(TaskSpec(id: "x", sandbox: $0, logs: nil)) }
  }

  static var usage: CgroupStatistics {
    var usage = CgroupStatistics()
    usage.cpuNanoseconds = 1 << 40
    usage.cpuUserNanoseconds = 2
    usage.cpuSystemNanoseconds = 3
    usage.throttledPeriods = 4
    usage.throttledNanoseconds = 5
    usage.memoryBytes = 6
    usage.memoryPeakBytes = 7
    usage.memoryRSSBytes = 8
    usage.memoryCacheBytes = 9
    usage.swapBytes = 10
    usage.memoryKernelBytes = 11
    usage.pids = 12
    usage.oomKills = 13
    usage.oomEvents = 14
    usage.ioReadBytes = 15
    usage.ioWriteBytes = 16
    usage.cpuPressureMicroseconds = 17
    usage.memoryPressureMicroseconds = 18
    usage.ioPressureMicroseconds = 19
    return usage
  }

  static var replies: [Reply] {
    let exit = TaskExit(
      exitCode: -1, signal: 9, dumpedCore: true, oomKilled: false, isKnown: true, endedNanoseconds: -5,
      memoryPeakBytes: 3, memoryLimitBytes: 9, wasHostShortOfMemory: false, cpuNanoseconds: 7,
      hasReachedProcessLimit: true)
    let statuses: [TaskStatus] = [TaskStatus.State.starting, .running, .exited(exit)].map {
      TaskStatus(id: "x", state: $0, pid: 4, startedNanoseconds: 1, notes: ["a", "b"], stopSignal: 12)
    }

    return [
      .done, .failed(SupervisorError(.notFound, "m", step: "s")), .welcome(version: 1, pid: 2, executable: "/e"),
      .task(statuses[0]), .tasks(statuses), .started(statuses[1]), .exited(id: "x", exit), .executed(exit),
      .statistics(usage), .statistics(CgroupStatistics()), .usage([]),
      .usage([TaskUsage(id: "x", usage: usage), TaskUsage(id: "", usage: CgroupStatistics())]),
    ]
  }

  static func record() throws -> TaskRecord {
    let logs = LogSpec(directory: "/l", task: "x")
    var record = TaskRecord(spec: TaskSpec(id: "x", sandbox: .unconfined(command), logs: logs), cgroup: "s/task/x")
    record.pid = 4
    record.startTime = 5
    record.startedNanoseconds = 6
    record.isRunning = true
    record.notes = ["n"]
    record.keeper = try Keeper.Identity(decoding: [0x02, 6, 0x04, 2])
    return record
  }
}
