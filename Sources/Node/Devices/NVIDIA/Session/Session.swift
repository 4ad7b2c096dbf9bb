internal import Codec
internal import Glibc
internal import Linux

/// The plugin's side of a helper process: sends it one query at a time, and replaces it when it hangs or crashes.
///
/// Without persistence mode, NVML can rightly take half a minute to start, and a new helper would begin that work again. So
/// a slow start is first only reported, and the helper is given up much later.
final class Session {
  enum Event {
    /// A query is over. A fault comes with the GPU's identity if that was learned first.
    case finished(Query, Reply)
    case xid(XID)
    /// NVML takes unusually long to start. The helper keeps trying.
    case slowStart(Fault)
  }

  private let callTimeout: Nanoseconds
  /// The longest successful start of NVML, and at least `callTimeout`. A start that takes twice as long is slow.
  private var usualStart: Nanoseconds
  private var helper: (pid: Int32, channel: LineChannel)?
  /// Whether the helper has initialized NVML.
  private var isOpen: Bool = false
  /// The queries that have not finished, in order.
  private(set) var queue: [Query] = []
  private var sent: (query: Query, time: Int64, timeout: Nanoseconds)?
  private var identity: GPU?
  /// Killed helpers that have not ended: a call can be stuck in the kernel.
  private var dying: [Int32] = []

  private static let maximumDying: Int = 16
  /// In units of `callTimeout`: three minutes by default.
  private static let startTimeoutFactor: Int64 = 36

  init(callTimeout: Nanoseconds) {
    self.callTimeout = callTimeout
    usualStart = callTimeout
  }

  private var startTimeout: Nanoseconds { Nanoseconds(callTimeout.count * Self.startTimeoutFactor) }

  var channel: LineChannel? { helper?.channel }
  /// When `advance` must be called at the latest.
  var deadline: Int64? {
    if let sent { return sent.time + sent.timeout.count }
    if !queue.isEmpty { return 0 }
    return dying.isEmpty ? nil : Clock.monotonicNanoseconds + 1_000_000_000
  }

  func submit(_ query: Query) { if !queue.contains(query) { queue.append(query) } }

  /// As `submit`, but a query that is already being answered does not count.
  func submitAfresh(_ query: Query) { if !queue.dropFirst().contains(query) { queue.append(query) } }

  /// Ends the helper, which releases the GPUs. Queries that are left go to a new one.
  func close() {
    if let helper {
      kill(helper.pid, SIGKILL)
      dying.append(helper.pid)
    }
    (helper, isOpen, sent, identity) = (nil, false, nil, nil)
  }

  /// Reads what the helper has written, enforces the timeout and sends the next query.
  func advance(isReadable: Bool) -> [Event] {
    dying.removeAll { waitpid($0, nil, WNOHANG) != 0 }
    var events: [Event] = []
    if isReadable, let channel {
      if let lines = channel.receive() {
        for line in lines { events += (try? JSON.decode(Reply.self, from: line)).map(received) ?? [] }
      } else {
        events += abandon("the process that calls NVML has crashed")
      }
    } else if let sent, Clock.monotonicNanoseconds >= sent.time + sent.timeout.count {
      events += timedOut(after: sent.timeout)
    }
    return events + sendNext()
  }

  private func timedOut(after timeout: Nanoseconds) -> [Event] {
    guard !isOpen, timeout < startTimeout else { return abandon("an NVML call hangs: timed out after \(timeout)") }

    sent?.timeout = startTimeout
    return [.slowStart(Fault(reason: "the driver is slow to start, or hangs: check that nvidia-persistenced runs"))]
  }

  private func received(_ reply: Reply) -> [Event] {
    if let xid = reply.xid { return [.xid(xid)] }
    guard reply.isInterim else { return finish(reply) }
    identity = reply.gpu
    return []
  }

  private func finish(_ reply: Reply) -> [Event] {
    guard let (query, sentAt, _) = sent else { return [] }
    var reply: Reply = reply
    if reply.fault != nil { reply.gpu = identity }
    (sent, identity) = (nil, nil)
    if query == .open, reply.fault != nil {
      queue = []
      close()
      return [.finished(query, reply)]
    }
    if !isOpen { usualStart = max(usualStart, Nanoseconds(Clock.monotonicNanoseconds - sentAt)) }
    isOpen = true
    // A new helper is opened without anybody having asked.
    guard queue.first == query else { return [] }
    queue.removeFirst()
    return [.finished(query, reply)]
  }

  private func abandon(_ reason: String) -> [Event] {
    // A helper that had been working may have got stuck between queries, so a new one has the last word on the driver.
    let events: [Event] = isOpen && sent?.query == .open ? [] : finish(Reply(fault: Fault(reason: reason)))
    close()
    return events
  }

  private func sendNext() -> [Event] {
    guard sent == nil, let next = queue.first else { return [] }
    let query: Query = isOpen ? next : .open
    let timeout: Nanoseconds = isOpen ? callTimeout : min(usualStart + usualStart, startTimeout)
    sent = (query, Clock.monotonicNanoseconds, timeout)
    if helper == nil {
      if dying.count >= Self.maximumDying { return abandon("NVML calls hang in the kernel: reboot the host") }
      do throws(SystemError) {
        helper = try Self.spawn()
      } catch {
        return abandon("the process that calls NVML cannot be started: \(error)")
      }
    }
    channel?.send(query)
    return []
  }

  private static func spawn() throws(SystemError) -> (pid: Int32, channel: LineChannel) {
    let queries = try Pipe()
    let replies = try Pipe()
    let channel = LineChannel(
      input: try FileDescriptor.duplicate(of: replies.read.number),
      output: try FileDescriptor.duplicate(of: queries.write.number))
    let environment: [String] = try Files.read("/proc/self/environ").split(separator: 0)
      .map { String(decoding: $0, as: UTF8.self) }
    // /proc/self/exe is this version even after the file was replaced.
    var request = SpawnRequest(
      path: "/proc/self/exe", arguments: ["serai-device-nvidia", SessionHelper.flag], environment: environment)
    request.streams = [queries.read.number, replies.write.number, STDERR_FILENO]
    return (try request.start(), channel)
  }
}
