public import Codec
public import Devices
public import Isolation
public import Linux
public import Model
public import Net

/// Runs tasks of one kind on this node. Every call may be repeated after a crash of the agent: the driver looks at what
/// exists before it makes anything.
public protocol TaskDriver: Sendable {
  /// The name that a job's `driver` attribute gives.
  var name: String { get }
  /// What the driver can do.
  var capabilities: DriverCapabilities { get }

  /// Looks at the host: is the driver there, is it well, which attributes does it add to the node?
  func fingerprint() async -> DriverFingerprint

  /// Checks a `config` block without starting anything.
  /// - Throws: `.configuration` or `.unsupported`.
  func validate(_ config: JSONObject) throws(DriverError)

  /// What an interpolated `config` block asks of the network; by default the group's.
  func networkRequest(_ config: JSONObject) throws(DriverError) -> TaskNetworkRequest

  /// Gets what the task needs before it can start, such as an image. It runs before every start, after artifacts and
  /// templates, if `capabilities.preparesTasks` is set. It may take minutes, and is cancelled when the task is killed.
  /// - Parameter progress: takes sentences for the task's events.
  /// - Returns: nil unless a registry's tag has led to an image.
  func prepare(_ task: TaskPreparationRequest, progress: @escaping @Sendable (String) -> Void) async throws(DriverError)
    -> TaggedImage?

  /// What the image tag in an interpolated `config` block stands for now.
  func lookUpImage(_ config: JSONObject, guardedBy dialGuard: DialGuard?) async throws(DriverError) -> TaggedImage?

  /// The host's path of the file that an interpolated `config` block loads its image from; nil for any other source.
  func imageArchive(_ config: JSONObject, in directories: TaskDirectories) -> String?

  /// Looks for what the start of a prepared task needs. It changes nothing, and `task` has no network, volumes or devices yet.
  /// - Returns: what is missing now. The caller knows whether it may still appear.
  /// - Throws: if this node is sure to refuse the start.
  func checkStart(_ task: TaskStart, expecting expected: ExpectedFiles) async throws(DriverError) -> [MissingInput]

  /// Undoes `prepare` when the allocation has ended, even if that failed or never ran.
  func cleanUp(allocation: Identifier, task: String, directories: TaskDirectories) async throws(DriverError)

  /// Starts the task, or finds it running when the same attempt was started before.
  func start(_ task: TaskStart) async throws(DriverError) -> TaskHandle

  /// Returns when the task has ended and its control group is empty; again and again the same answer until `destroy`.
  func wait(_ handle: TaskHandle) async throws(DriverError) -> TaskOutcome

  /// Sends a signal to the task's first process.
  func signal(_ handle: TaskHandle, _ signal: Int32) async throws(DriverError)

  /// Asks the task to end; `kill` follows after its `kill_timeout`. By default this sends the signal.
  func stop(_ handle: TaskHandle, signal: Int32) async throws(DriverError)

  /// SIGKILL to everything in the task's control group.
  func kill(_ handle: TaskHandle) async throws(DriverError)

  /// Runs a command inside a running task, with no more rights than the task has, and returns how it ended. When the
  /// calling task is cancelled, the command is killed.
  /// - Throws: `.commandNotFound`, `.unknownTask` when the task does not run, `.unsupported`.
  func execute(_ command: TaskCommand, in handle: TaskHandle) async throws(DriverError) -> TaskOutcome

  /// Gives a running task the CPU and memory of `task`, which is otherwise what it was started with.
  /// - Returns: the handle from now on.
  /// - Throws: if the task has to be replaced for that.
  func resize(_ handle: TaskHandle, to task: TaskStart) async throws(DriverError) -> TaskHandle

  /// What the task uses now.
  func stats(_ handle: TaskHandle) async throws(DriverError) -> CgroupStatistics

  /// Finds out what became of a task that an earlier agent started.
  /// - Parameter handle: as `start` returned it. If that agent died before storing it, only what the supervisor knows.
  func recover(_ handle: TaskHandle) async throws(DriverError) -> RecoveredTask

  /// Lets go of what is kept about an ended task; an unknown one is no error.
  func destroy(_ handle: TaskHandle) async throws(DriverError)
}

extension TaskDriver {
  /// See `TaskDriver`.
  public func stop(_ handle: TaskHandle, signal: Int32) async throws(DriverError) {
    try await self.signal(handle, signal)
  }
}

/// A command that is run inside a running task.
public struct TaskCommand: Sendable {
  /// The program, looked up as a task's own command is.
  public var name: String
  /// What follows its name.
  public var arguments: [String]
  /// `NAME=value`.
  public var environment: [String]
  /// Descriptors of this process that become its input, output and error; they stay the caller's and must stay open
  /// until the command has ended.
  public var streams: [Int32]
  /// Whether the streams are one terminal, which becomes the command's controlling terminal.
  public var isTerminal: Bool

  /// A command with its three streams.
  public init(_ name: String, arguments: [String], environment: [String], streams: [Int32], isTerminal: Bool) {
    self.name = name
    self.arguments = arguments
    self.environment = environment
    self.streams = streams
    self.isTerminal = isTerminal
  }
}

/// What a driver can do.
public struct DriverCapabilities: Equatable, Sendable {
  /// How a task sees the file system.
  public enum Isolation: String, Sendable {
    /// Its own root: `/alloc`, `/local`, `/secrets`.
    case image
    /// The host's: directories by their host paths.
    case none
  }

  /// How a task sees the file system.
  public var isolation: Isolation
  /// Whether a running task can be sent signals.
  public var sendsSignals: Bool
  /// Whether commands can be run inside a running task.
  public var executesCommands: Bool
  /// Whether a task's root, users and base environment are a container image's.
  public var runsImages: Bool = false
  /// Whether `prepare` and `cleanUp` are to be called.
  public var preparesTasks: Bool = false
  /// Whether another program starts the tasks. It gets `TaskStart.details`, and finds their secrets by a path of the host.
  public var isExternal: Bool = false

  /// Makes the description of a driver.
  public init(isolation: Isolation, sendsSignals: Bool = true, executesCommands: Bool = false) {
    self.isolation = isolation
    self.sendsSignals = sendsSignals
    self.executesCommands = executesCommands
  }
}

/// What a driver found on this host.
public struct DriverFingerprint: Equatable, Sendable {
  /// Whether the driver is there and switched on.
  public var detected: Bool
  /// Whether it can run tasks now.
  public var healthy: Bool
  /// "Healthy", or why not and what to do.
  public var description: String
  /// `driver.<name>` and more, for constraints.
  public var attributes: [String: String]

  /// Makes a finding.
  public init(detected: Bool, healthy: Bool, description: String, attributes: [String: String] = [:]) {
    self.detected = detected
    self.healthy = healthy
    self.description = description
    self.attributes = attributes
  }

  /// A driver that is switched off or cannot work here.
  public static func absent(_ reason: String) -> DriverFingerprint {
    DriverFingerprint(detected: false, healthy: false, description: reason)
  }
}

/// All that a driver needs to start one attempt of a task; everything interpolated.
public struct TaskStart: Sendable {
  /// The allocation.
  public var allocationID: Identifier
  /// The task's name in the job.
  public var taskName: String
  /// 1 for the first start, counted up at every restart: with allocation and task it names the attempt for ever.
  public var attempt: Int
  /// The task's `config` block.
  public var config: JSONObject
  /// `NAME=value`.
  public var environment: [String]
  /// Variables of a container, for the names that neither `environment` nor its image sets.
  public var imageDefaults: [String: String] = [:]
  /// A name or number, "" for the driver's default; "user:group" is understood.
  public var user: String
  /// What it may use.
  public var resources: TaskLimits
  /// Where its files are.
  public var directories: TaskDirectories
  /// What becomes of its output.
  public var logs: LogRotation
  /// The host ids that are the allocation's, for drivers that isolate users; nil when there are none to be had.
  public var userNamespace: UserNamespace?
  /// Why the task needs the host's own ids unless its job insists on others; nil when nothing it asks for does.
  public var hostIDsReason: String?
  /// Whether its namespace has strict isolation.
  public var isStrict: Bool = false
  /// Whether a network policy refuses some of its connections.
  public var isFiltered: Bool = false
  /// Those of its namespace.
  public var trafficLimits: TrafficLimits?
  /// Where the node's lxcfs is mounted; empty if /proc is to show the host's figures.
  public var lxcfsDirectory: String = ""
  /// Ids above 65535 that own its templates or files in its volumes.
  public var namedIDs: [UInt32] = []
  /// The host ids that the node gives to allocations.
  public var poolIDs: [Range<UInt64>] = []
  /// A socket in its volumes that a program of the host serves.
  var hostSocket: String?
  /// See `Sandbox.directoryAccount`.
  var directoryAccount: Account?
  /// The ids that the name service gives the users of `user.denylist`.
  var deniedUserIDs: [UInt32] = []
  /// What it may bind of the host's network with ids of its own; nil on a host that cannot grant that.
  public var lowPorts: LowPorts?
  /// Whether the task has no network but a loopback interface that it shares with the other tasks of its allocation
  /// (network mode `none`).
  public var hasNoNetwork = false
  /// The network namespace that it joins, its host name and its resolver files.
  public var network: TaskNetwork = TaskNetwork()
  /// Directories and files of the host that the task sees: its group's volumes, and what its devices need.
  public var volumes: [TaskVolume] = []
  /// Device nodes of the host that the task may open.
  public var devices: [DeviceNode] = []
  /// `NAME=directory`: where the loader and the shell find what its devices need; see `Sandbox.searchPaths`.
  public var searchPaths: [String] = []
  /// The destinations of its templates, as paths in its root.
  public var renderedPaths: [String] = []
  /// What its NVIDIA GPUs need in its root.
  public var gpuDriver: NVIDIADriver?
  /// The names of variables that may hold secrets, which the driver must not write to a disk.
  public var secretVariables: [String] = []
  /// What stops it if the host shuts down while no agent runs; nil for the driver's default.
  public var killSignal: Int32?
  /// How long it then has to exit.
  public var killTimeout: Nanoseconds = .seconds(5)
  /// It is then stopped after its allocation's tasks of a lower rank.
  public var stopRank: Int = 0
  /// Set for an external driver.
  public var details: TaskDetails?
  /// Set for an attached task, which only a `SupervisedDriver` gets.
  package var streams: TaskStreams?

  /// Makes a start request.
  public init(
    allocationID: Identifier, taskName: String, attempt: Int, config: JSONObject, environment: [String], user: String,
    resources: TaskLimits, directories: TaskDirectories, logs: LogRotation
  ) {
    self.allocationID = allocationID
    self.taskName = taskName
    self.attempt = attempt
    self.config = config
    self.environment = environment
    self.user = user
    self.resources = resources
    self.directories = directories
    self.logs = logs
  }

  /// What the supervisor calls this attempt.
  public var attemptID: AttemptID { AttemptID(allocation: allocationID, task: taskName, attempt: attempt) }
}

/// A directory or file of the host in a task.
public struct TaskVolume: Equatable, Sendable {
  /// On the host.
  public var source: String
  /// Where the task sees it, absolute.
  public var target: String
  /// Whether the task can only read it.
  public var isReadOnly: Bool
  /// Whether later mounts below it are seen by the other side.
  public var propagation: MountPropagation
  /// Whose ids its files have on disk.
  public var ids: IDs
  /// The beginning of `source` that no task can change; nil: all of it.
  public var trustedPrefix: String?
  /// Whether device nodes in it can be opened.
  public var allowsDevices: Bool = false

  /// Whose ids files have on disk.
  public enum IDs: Sendable {
    /// Those that the task sees, whichever host ids its users have: for data of the task's own.
    case task
    /// Those of the host's users, who are nobody in a task with ids of its own: for files of the host.
    case host
  }

  /// A volume.
  public init(
    source: String, target: String, isReadOnly: Bool, propagation: MountPropagation = .private, ids: IDs = .task
  ) {
    self.source = source
    self.target = target
    self.isReadOnly = isReadOnly
    self.propagation = propagation
    self.ids = ids
  }

  /// In the words of the sandbox.
  func mount(hasTaskIDs: Bool) -> Mount {
    var mount = Mount.bind(
      source, at: target, readOnly: isReadOnly, hasTaskIDs: hasTaskIDs && propagation == .private && ids == .task)
    mount.recursive = true
    mount.propagation = propagation
    mount.trustedPrefix = trustedPrefix
    mount.allowsDevices = allowsDevices
    return mount
  }
}

/// What a task may use.
public struct TaskLimits: Equatable, Sendable {
  /// Its share of CPU relative to other tasks.
  public var cpuMHz: Int
  /// Hard limit, in bytes; 0 for none.
  public var memoryBytes: Int
  /// What the kernel tries to leave the task under pressure, in bytes; 0 for none.
  public var memoryReservationBytes: Int
  /// cpuset list notation; "" for all cores.
  public var cores: String
  /// MHz of one of this host's cores, which a hard limit is a part of; 0 when it is not known.
  public var coreMHz = 0
  /// How many cores the task has for itself; 0 when it shares them.
  public var reservedCores: Int = 0
  /// Whether the whole task ends when the kernel kills one of its processes for want of memory.
  public var oomKillsTask: Bool = false
  /// Whether it may lock all of its memory.
  public var locksMemory: Bool = false

  /// Makes limits.
  public init(cpuMHz: Int, memoryBytes: Int, memoryReservationBytes: Int = 0, cores: String = "") {
    self.cpuMHz = cpuMHz
    self.memoryBytes = memoryBytes
    self.memoryReservationBytes = memoryReservationBytes
    self.cores = cores
  }
}

/// A task's directories on the host, absolute.
public struct TaskDirectories: Equatable, Sendable {
  /// `<alloc dir>/<id>`.
  public var allocation: String
  /// `<alloc dir>/<id>/alloc`, shared by the tasks of the group.
  public var shared: String
  /// `<alloc dir>/<id>/<task>`.
  public var task: String
  /// `/local` inside.
  public var local: String { task + "/local" }
  /// `/secrets` inside; where there is a `secretsMount` the place for it.
  public var secrets: String { task + "/secrets" }
  /// The task's secrets where they are in memory; nil: the directory itself.
  public var secretsMount: SecretsMount?
  /// `/alloc/logs` inside.
  public var logs: String { shared + "/logs" }
  /// What an isolated task writes into the overlays of its root.
  public var layers: String
  /// The writable layers of a container, which do not count against the ephemeral disk.
  public var containers: String { layers + "/.containers" }

  /// The directories of a task under `<alloc dir>/<id>`.
  public init(allocation: String, task: String) {
    self.allocation = allocation
    shared = allocation + "/alloc"
    self.task = allocation + "/" + task
    layers = allocation + "/.layers/" + task
  }
}

/// How a task's output is kept: `<directory>/<task>.stdout.N` and `.stderr.N`.
public struct LogRotation: Equatable, Sendable {
  /// An existing directory.
  public var directory: String
  /// How many files of each stream are kept.
  public var maxFiles: Int
  /// A new file is begun at this size.
  public var maxFileBytes: Int
  /// Output goes nowhere.
  public var disabled: Bool

  /// Makes a setting.
  public init(directory: String, maxFiles: Int, maxFileBytes: Int, disabled: Bool = false) {
    self.directory = directory
    self.maxFiles = maxFiles
    self.maxFileBytes = maxFileBytes
    self.disabled = disabled
  }
}
