internal import CNVML
internal import Codec
internal import Devices
internal import Glibc
internal import Linux
internal import Model

/// The program `serai-device-nvidia`: the device plugin protocol on one thread, which never calls NVML itself.
public final class NVIDIAPlugin {
  private let agent: LineChannel
  private let warnings: Warnings = Warnings()
  private var monitor: Monitor?
  private var reservations: Reservations?
  /// The groups that the agent has, or was told to fetch; nil before its first fingerprint.
  private var announced: [NodeDeviceResource]?
  /// Requests that wait for NVML, and until when.
  private var waiting: [(request: DevicePluginRequest, deadline: Int64)] = []

  /// Within the time that the agent waits for an answer.
  private static let fingerprintWait: Nanoseconds = .seconds(8)
  private static let statisticsWait: Nanoseconds = .milliseconds(1500)

  private init(_ agent: LineChannel) { self.agent = agent }

  /// Runs until standard input ends.
  /// - Parameter arguments: the command line without the program's name.
  public static func main(arguments: [String]) -> Never {
    guard arguments.isEmpty || arguments == [SessionHelper.flag], isatty(STDIN_FILENO) == 0 else {
      Warnings().say("this device plugin is started by \"serai agent\" and takes no arguments")
      exitNow(2)
    }
    do throws(SystemError) {
      let channel: LineChannel = try LineChannel.standard()
      if arguments.isEmpty { NVIDIAPlugin(channel).run() } else { SessionHelper(channel).run() }
    } catch {
      Warnings().say("\(error)")
      exitNow(1)
    }
  }

  private func run() -> Never {
    while true {
      let deadline: Int64? = (waiting.map(\.deadline) + [monitor?.deadline].compactMap { $0 }).min()
      let readable: [Bool] = LineChannel.wait(for: [agent, monitor?.channel], until: deadline)
      monitor?.advance(isReadable: readable[1])
      if readable[0] {
        // The helper ends with this process.
        guard let lines = agent.receive() else { exitNow(0) }
        for line in lines { received(line) }
      }
      guard let monitor else { continue }
      answerWaiting(monitor)
      if let known = announced, known != monitor.groups {
        announced = monitor.groups
        var event = DevicePluginAnswer()
        event.event = "Changed"
        agent.send(event)
      }
    }
  }

  private func received(_ line: [UInt8]) {
    guard let request = try? JSON.decode(DevicePluginRequest.self, from: line) else {
      return warnings.say("ignoring a line that is no request: \(String(decoding: line.prefix(100), as: UTF8.self))")
    }
    var answer = DevicePluginAnswer()
    answer.id = request.id
    do throws(PluginError) {
      switch request.method {
      case "Describe":
        (answer.name, answer.version, answer.protocolVersion) = ("nvidia", "1", DevicePluginProtocol.version)
      case "Configure":
        answer.isUnavailable = try !configure(request.config)
        answer.policy = monitor?.inventory.settings.policy
      case "Fingerprint", "Probe", "Forget", "Statistics":
        guard let monitor else { break }
        if request.method == "Forget" { monitor.forget(request.deviceIDs) }
        monitor.probe(request.deviceIDs)

        let isStatistics: Bool = request.method == "Statistics"
        if isStatistics { monitor.measure() }
        let wait: Nanoseconds = isStatistics ? Self.statisticsWait : Self.fingerprintWait
        return waiting.append((request, Clock.monotonicNanoseconds + wait.count))
      case "Reserve":
        guard let monitor, let reservations else { throw PluginError("this host has no NVIDIA GPUs to offer") }
        answer.reservation = try reservations.reserve(request.deviceIDs, of: monitor.inventory)
      case "Select":
        if let inventory = monitor?.inventory, inventory.settings.lendsGPUs {
          answer.deviceIDs = try inventory.select(request.deviceIDs)
        } else {
          answer.isUnavailable = true
        }
      default: throw PluginError("unknown method \"\(request.method)\"")
      }
    } catch {
      answer.error = error.description
    }
    agent.send(answer)
  }

  /// - Returns: whether there is anything to do on this host.
  private func configure(_ config: JSONObject) throws(PluginError) -> Bool {
    guard monitor == nil else { throw PluginError("the plugin is configured already") }
    let settings = try PluginSettings(config)
    guard settings.isEnabled, serai_nvml_is_installed() != 0 else { return false }
    let directory: String? = getenv(DevicePluginProtocol.dataDirectoryVariable).map { String(cString: $0) }
    monitor = Monitor(settings, dataDirectory: directory, warnings: warnings)
    reservations = Reservations(settings, dataDirectory: directory, warnings: warnings)
    return true
  }

  private func answerWaiting(_ monitor: Monitor) {
    let now: Int64 = Clock.monotonicNanoseconds
    waiting = waiting.filter { request, deadline in
      let isStatistics: Bool = request.method == "Statistics"
      let isProbing: Bool = request.deviceIDs.isEmpty ? !monitor.hasFinishedRound : monitor.isProbing(request.deviceIDs)
      if now < deadline, isStatistics ? monitor.isMeasuring : isProbing { return true }
      var answer = DevicePluginAnswer()
      answer.id = request.id
      if isStatistics {
        answer.statistics = monitor.statistics
      } else {
        answer.groups = monitor.groups
        answer.problems = monitor.problems
        announced = monitor.groups
      }
      agent.send(answer)
      return false
    }
  }
}
