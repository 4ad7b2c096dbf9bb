internal import GRPC

// The messages of the driver service. A task's handle stays bytes, so that it goes back to the plugin whole.

struct Capabilities: ProtoMessage {
  var sendsSignals: Bool = false
  var executes: Bool = false
  /// See `FileSystemIsolation`.
  var fileSystem: Int32 = 0
  /// 1 is the group's namespace.
  var networkModes: [Int32] = []
  var mustCreateNetwork: Bool = false
  var refusesMounts: Bool = false
  /// `disable_log_collection`.
  var keepsOutput: Bool = false
  var wantsDynamicUser: Bool = false

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &sendsSignals)
    v.field(2, &executes)
    v.field(3, &fileSystem)
    v.field(4, &networkModes)
    v.field(5, &mustCreateNetwork)
    v.field(6, &refusesMounts)
    v.field(8, &keepsOutput)
    v.field(9, &wantsDynamicUser)
  }
}

struct DriverHealth: ProtoMessage {
  var attributes: [Entry<AttributeMessage>] = []
  /// 0 undetected, 1 unhealthy, 2 healthy.
  var health: Int32 = 0
  var description: String = ""
  var error: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &attributes)
    v.field(2, &health)
    v.field(3, &description)
    v.field(4, &error)
  }
}

struct TaskConfig: ProtoMessage {
  var id: String = ""
  var name: String = ""
  /// MessagePack.
  var config: [UInt8] = []
  var variables: [String: String] = [:]
  var deviceVariables: [String: String] = [:]
  var resources: TaskResources?
  var mounts: [MountMessage] = []
  var devices: [DeviceNodeMessage] = []
  var user: String = ""
  var allocationDirectory: String = ""
  var outputPath: String = ""
  var errorsPath: String = ""
  var group: String = ""
  var jobName: String = ""
  var allocationID: String = ""
  var network: NetworkIsolation?
  var dns: ResolverSettings?
  var jobID: String = ""
  var namespace: String = ""
  var nodeName: String = ""
  var nodeID: String = ""
  var parentJobID: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &id)
    v.field(2, &name)
    v.field(3, &config)
    v.field(4, &variables)
    v.field(5, &deviceVariables)
    v.field(6, &resources)
    v.field(7, &mounts)
    v.field(8, &devices)
    v.field(9, &user)
    v.field(10, &allocationDirectory)
    v.field(11, &outputPath)
    v.field(12, &errorsPath)
    v.field(13, &group)
    v.field(14, &jobName)
    v.field(15, &allocationID)
    v.field(16, &network)
    v.field(17, &dns)
    v.field(18, &jobID)
    v.field(19, &namespace)
    v.field(20, &nodeName)
    v.field(21, &nodeID)
    v.field(22, &parentJobID)
  }
}

struct TaskResources: ProtoMessage {
  var allocated: AllocatedShare?
  var linux: LinuxResources?
  var ports: [PortMessage] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &allocated)
    v.field(2, &linux)
    v.field(3, &ports)
  }
}

struct AllocatedShare: ProtoMessage {
  var cpuMHz: Scalar<Int64>?
  var memory: AllocatedMemory?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &cpuMHz)
    v.field(2, &memory)
  }
}

struct AllocatedMemory: ProtoMessage {
  var megabytes: Int64 = 0
  var maximumMegabytes: Int64 = 0

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(2, &megabytes)
    v.field(3, &maximumMegabytes)
  }
}

struct LinuxResources: ProtoMessage {
  var cpuShares: Int64 = 0
  var memoryBytes: Int64 = 0
  var cores: String = ""
  var shareOfHost: Double = 0
  var cgroupPath: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(3, &cpuShares)
    v.field(4, &memoryBytes)
    v.field(6, &cores)
    v.field(8, &shareOfHost)
    v.field(9, &cgroupPath)
  }
}

struct PortMessage: ProtoMessage {
  var label: String = ""
  var number: Int32 = 0
  var to: Int32 = 0
  var hostIP: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &label)
    v.field(2, &number)
    v.field(3, &to)
    v.field(4, &hostIP)
  }
}

struct NetworkIsolation: ProtoMessage {
  var mode: Int32 = 0
  var path: String = ""
  var host: HostEntry?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &mode)
    v.field(2, &path)
    v.field(4, &host)
  }
}

struct HostEntry: ProtoMessage {
  var name: String = ""
  var address: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &name)
    v.field(2, &address)
  }
}

struct ResolverSettings: ProtoMessage {
  var servers: [String] = []
  var searches: [String] = []
  var options: [String] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &servers)
    v.field(2, &searches)
    v.field(3, &options)
  }
}

struct StartResponse: ProtoMessage {
  /// 0 started, 1 worth another try, 2 fatal.
  var result: Int32 = 0
  var message: String = ""
  var handle: [UInt8] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &result)
    v.field(2, &message)
    v.field(3, &handle)
  }
}

struct RecoverRequest: ProtoMessage {
  var id: String = ""
  var handle: [UInt8] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &id)
    v.field(2, &handle)
  }
}

struct WaitResponse: ProtoMessage {
  var result: ExitResult?
  var error: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &result)
    v.field(2, &error)
  }
}

struct ExitResult: ProtoMessage {
  var code: Int32 = 0
  var signal: Int32 = 0
  var outOfMemory: Bool = false

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &code)
    v.field(2, &signal)
    v.field(3, &outOfMemory)
  }
}

struct StopRequest: ProtoMessage {
  var id: String = ""
  var timeout: TimeMessage?
  var signal: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &id)
    v.field(2, &timeout)
    v.field(3, &signal)
  }
}

struct DestroyRequest: ProtoMessage {
  var id: String = ""
  var force: Bool = false

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &id)
    v.field(2, &force)
  }
}

struct SignalRequest: ProtoMessage {
  var id: String = ""
  var signal: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &id)
    v.field(2, &signal)
  }
}

struct InspectedTask: ProtoMessage {
  /// 1 running, 2 exited.
  var state: Int32 = 0

  mutating func visit(_ v: inout some ProtoVisitor) { v.field(3, &state) }
}

struct StatsRequest: ProtoMessage {
  var id: String = ""
  var interval: TimeMessage?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &id)
    v.field(2, &interval)
  }
}

struct TaskStats: ProtoMessage {
  var total: TaskUsage?

  mutating func visit(_ v: inout some ProtoVisitor) { v.field(3, &total) }
}

struct TaskUsage: ProtoMessage {
  var cpu: CPUUsage?
  var memory: MemoryUsage?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &cpu)
    v.field(2, &memory)
  }
}

/// Percentages of one core, and counters.
struct CPUUsage: ProtoMessage {
  var system: Double = 0
  var user: Double = 0
  var throttledPeriods: UInt64 = 0
  var throttledNanoseconds: UInt64 = 0
  var percent: Double = 0

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &system)
    v.field(2, &user)
    v.field(4, &throttledPeriods)
    v.field(5, &throttledNanoseconds)
    v.field(6, &percent)
  }
}

/// In bytes.
struct MemoryUsage: ProtoMessage {
  var rss: UInt64 = 0
  var cache: UInt64 = 0
  var peak: UInt64 = 0
  var kernel: UInt64 = 0
  var usage: UInt64 = 0
  var swap: UInt64 = 0

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &rss)
    v.field(2, &cache)
    v.field(3, &peak)
    v.field(4, &kernel)
    v.field(7, &usage)
    v.field(8, &swap)
  }
}

struct DriverEvent: ProtoMessage {
  var allocationID: String = ""
  var taskName: String = ""
  var message: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(2, &allocationID)
    v.field(3, &taskName)
    v.field(5, &message)
  }
}

struct ExecRequest: ProtoMessage {
  var id: String = ""
  var command: [String] = []
  var timeout: TimeMessage?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &id)
    v.field(2, &command)
    v.field(3, &timeout)
  }
}

struct ExecResponse: ProtoMessage {
  var output: [UInt8] = []
  var errors: [UInt8] = []
  var result: ExitResult?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &output)
    v.field(2, &errors)
    v.field(3, &result)
  }
}

struct SessionInput: ProtoMessage {
  var setup: SessionSetup?
  var size: TerminalSize?
  var input: SessionData?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &setup)
    v.field(2, &size)
    v.field(3, &input)
  }
}

struct SessionSetup: ProtoMessage {
  var id: String = ""
  var command: [String] = []
  var hasTerminal: Bool = false

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &id)
    v.field(2, &command)
    v.field(3, &hasTerminal)
  }
}

struct TerminalSize: ProtoMessage {
  var rows: Int32 = 0
  var columns: Int32 = 0

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &rows)
    v.field(2, &columns)
  }
}

struct SessionData: ProtoMessage {
  var bytes: [UInt8] = []
  var isLast: Bool = false

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &bytes)
    v.field(2, &isLast)
  }
}

struct SessionOutput: ProtoMessage {
  var output: SessionData?
  var errors: SessionData?
  var hasExited: Bool = false
  var result: ExitResult?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &output)
    v.field(2, &errors)
    v.field(3, &hasExited)
    v.field(4, &result)
  }
}
