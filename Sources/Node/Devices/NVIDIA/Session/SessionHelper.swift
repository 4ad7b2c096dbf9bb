internal import CNVML
internal import Codec
internal import Glibc
internal import Linux
internal import Model

/// The helper process, which makes all NVML calls. A call that hangs or crashes costs only this process, and its
/// successor loads whichever library is installed by then.
final class SessionHelper {
  /// The argument that makes `serai-device-nvidia` a helper.
  static let flag: String = "--nvml-helper"
  private static let eventPollNanoseconds: Int64 = 1_000_000_000

  private let channel: LineChannel
  private var library: NVML?
  /// The library's file and the kernel's list of GPUs when NVML was initialized.
  private var libraryInode: UInt64?
  private var kernelGPUs: [String]?
  private var attributes: [String: [String: DeviceAttribute]] = [:]

  init(_ channel: LineChannel) { self.channel = channel }

  func run() -> Never {
    serai_nvml_become_helper()
    var nextPoll: Int64 = 0
    while true {
      if LineChannel.wait(for: [channel], until: library?.isWatching == true ? nextPoll : nil)[0] {
        guard let lines = channel.receive() else { exitNow(0) }
        for line in lines {
          guard let query = try? JSON.decode(Query.self, from: line) else { exitNow(2) }
          channel.send(answer(query))
        }
      }
      if Clock.monotonicNanoseconds >= nextPoll {
        sendXIDs()
        nextPoll = Clock.monotonicNanoseconds + Self.eventPollNanoseconds
      }
    }
  }

  private func sendXIDs() {
    for xid in library?.takeXIDs() ?? [] { channel.send(Reply(isInterim: true, xid: xid)) }
  }

  private func answer(_ query: Query) -> Reply {
    do throws(Fault) {
      guard let index = query.index, let library else { return Reply(driver: try open()) }
      let device: NVML.Device = try library.device(at: index)
      var gpu = GPU(uuid: try library.uuid(of: device))
      gpu.name = try library.name(of: device)
      channel.send(Reply(isInterim: true, gpu: gpu))
      if query.describes {
        library.watch(device, uuid: gpu.uuid)
        library.describe(device, into: &gpu, earlier: attributes[gpu.uuid] ?? [:])
        attributes[gpu.uuid] = gpu.attributes
      }
      // Also when nobody asks for the figures: a GPU on which only these calls hang is not healthy.
      let figures: [String: [Figure]] = library.measure(device, uuid: gpu.uuid)
      if query.describes && query.measures { sendXIDs() }
      try library.checkOptionalCalls()
      try library.checkVitalSigns(of: device)
      return Reply(
        gpu: query.describes ? gpu : nil,
        statistics: query.measures ? figures.mapValues(Figure.instanceStatistics) : [:])
    } catch {
      return Reply(fault: error)
    }
  }

  /// NVML counts GPUs when it is initialized, which takes seconds without persistence mode. So that is repeated only
  /// when the kernel's list has changed or cannot be read.
  private func open() throws(Fault) -> Driver {
    let listed: [String]? = DriverProcFiles.busIDs()
    if let library {
      sendXIDs()
      // After a package upgrade this process would go on with the old library, while tasks get the new one.
      if (try? FileStatus.of(library.path).inode) != libraryInode { exitNow(0) }
      if listed != nil && listed == kernelGPUs { return try library.driver() }
      library.shutDown()
    }
    let opened: NVML
    if let library { opened = library } else { opened = try NVML() }
    try opened.initialize()
    if library == nil { Self.loadUnifiedMemoryModule() }
    (library, libraryInode, kernelGPUs) = (opened, try? FileStatus.of(opened.path).inode, DriverProcFiles.busIDs())
    return try opened.driver()
  }

  /// CUDA loads nvidia-uvm on first use, which an isolated task cannot do.
  private static func loadUnifiedMemoryModule() {
    guard DriverProcFiles.major(of: "nvidia-uvm") == nil, Files.exists("/sys/module/nvidia") else { return }
    let commands: [[String]] = [["/usr/bin/nvidia-modprobe", "--unified-memory"], ["/sbin/modprobe", "nvidia-uvm"]]
    guard let command = commands.first(where: { Files.exists($0[0]) }),
      let pid = try? SpawnRequest(path: command[0], arguments: command, environment: []).start()
    else { return }
    // A failure is reported when a task needs the module's device nodes.
    waitpid(pid, nil, 0)
  }
}
