internal import Glibc
internal import Linux
internal import Log

/// Tells systemd of the agent's state (sd_notify(3)). Does nothing unless the agent's unit has `Type=notify`.
struct ServiceManager: Sendable {
  /// A path, or an abstract name after `@`.
  private let address: String?
  /// How often systemd wants a sign of life; nil without `WatchdogSec`.
  let watchdogInterval: Duration?
  private let logger: Logger

  /// Takes systemd's variables out of the environment, so that no child speaks for the agent. Call it while the process has
  /// one thread.
  init(logger: Logger) {
    func take(_ name: String) -> String? {
      defer { unsetenv(name) }
      return getenv(name).map { String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 }
    }
    self.logger = logger
    address = take("NOTIFY_SOCKET")
    let (timeout, process) = (take("WATCHDOG_USEC").flatMap { Int64($0) } ?? 0, take("WATCHDOG_PID"))
    let isWatched: Bool = address != nil && timeout > 0 && (process == nil || process == "\(getpid())")
    // A third of the timeout, so that one late message does not end the agent; an hour at most, so that no clock overflows.
    watchdogInterval = isWatched ? .microseconds(min(max(timeout / 3, 1000), 3_600_000_000)) : nil
  }

  func ready() { notify("READY=1\nSTATUS=Running") }
  func reloading() { notify("RELOADING=1\nMONOTONIC_USEC=\(Clock.monotonicNanoseconds / 1000)") }
  func reloadFailed() { notify("READY=1\nSTATUS=Running with the previous configuration: the last reload failed") }
  func stopping() { notify("STOPPING=1\nSTATUS=Stopping") }

  /// Feeds the watchdog each time `probe` has returned, until the task is cancelled.
  func feedWatchdog(after probe: @Sendable () async -> Void) async {
    guard let watchdogInterval else { return }
    while true {
      await probe()
      notify("WATCHDOG=1")
      // systemd expects the message again within its interval.
      do { try await Task.sleep(for: watchdogInterval) } catch { return }
    }
  }

  /// Keeps `TimeoutStopSec` from running out, until the task is cancelled.
  func extendStopTimeout() async {
    while address != nil {
      notify("EXTEND_TIMEOUT_USEC=60000000")
      // Well within the minute that each message adds.
      do { try await Task.sleep(for: .seconds(10)) } catch { return }
    }
  }

  private func notify(_ message: String) {
    guard let address, let failure = Self.send(Array(message.utf8), to: address) else { return }
    logger.warn("failed to notify the service manager", ("socket", address), ("error", "\(failure)"))
  }

  private static func send(_ message: [UInt8], to name: String) -> Errno? {
    let path: [UInt8] = name.hasPrefix("@") ? [0] + name.utf8.dropFirst() : Array(name.utf8)
    // A sockaddr_un as bytes, because Swift may attribute that type's members to a C module that this one does not import.
    guard path.count < 108 else { return .nameTooLong }
    let address: [UInt8] = withUnsafeBytes(of: sa_family_t(AF_UNIX)) { Array($0) } + path
    let number: Int32 = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard number >= 0 else { return Errno(rawValue: errno) }
    defer { close(number) }
    // A lost READY is a failed start, so a full queue is waited for, briefly.
    var timeout: timeval = timeval(tv_sec: 1, tv_usec: 0)
    setsockopt(number, SOL_SOCKET, SO_SNDTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
    // The length is part of an abstract name.
    return address.withUnsafeBytes { bytes in
      let target: UnsafePointer<sockaddr>? = bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
      return sendto(number, message, message.count, 0, target, socklen_t(bytes.count)) < 0
        ? Errno(rawValue: errno) : nil
    }
  }
}
