internal import Async
internal import CNet
internal import Glibc
internal import Linux
internal import Log
internal import Net
internal import Telemetry
internal import Transport

/// A receiver of the statsd protocol.
struct StatsdTarget: Sendable {
  enum Place: Sendable {
    case network(host: String, port: UInt16)
    case unixSocket(String)
  }

  /// Its option in the `telemetry` block.
  let option: String
  let place: Place
  /// TCP instead of datagrams.
  let isStream: Bool
  let dialect: StatsdEncoder.Dialect

  /// - Parameter address: `host:port`, or `unix:///path` for DogStatsD.
  init(option: String, address: String, isStream: Bool, dialect: StatsdEncoder.Dialect) throws(ConfigurationError) {
    (self.option, self.isStream, self.dialect) = (option, isStream, dialect)
    // In Nomad a port alone means this host.
    let complete: String = address.hasPrefix(":") && !address.hasPrefix("::") ? "127.0.0.1" + address : address
    if dialect != .statsd, address.hasPrefix("unix:///") {
      place = .unixSocket(String(decoding: address.utf8.dropFirst("unix://".count), as: UTF8.self))
    } else if let given = HostPort(complete, defaultPort: 8125),
      !given.host.utf8.contains(where: { $0 <= 0x20 || $0 == UInt8(ascii: "/") })
    {
      place = .network(host: given.host, port: given.port)
    } else {
      throw ConfigurationError("\(option): \"\(address)\" is not an address such as 127.0.0.1:8125")
    }
  }
}

/// Pushes metrics to one receiver. What it cannot take within an interval is dropped and counted.
struct StatsdSink {
  private struct Failure: Error { let reason: String }

  private let target: StatsdTarget
  private let logger: Logger
  private let dropped: CounterMetric
  private var socket: Socket?
  private var openedAt: Int64 = 0
  private var attempts: Int = 0
  private var warnedAt: Int64?

  /// A datagram socket is opened again after this long, to follow a name to another address.
  private static let lifetime: Int64 = 60_000_000_000
  private static let warningInterval: Int64 = 300_000_000_000
  /// Packets between two pauses. The receiver's buffer holds about a hundred.
  private static let burst: Int = 16

  private init(_ target: StatsdTarget, logger: Logger) {
    (self.target, self.logger) = (target, logger)
    dropped = Metrics.counter("telemetry.dropped_packets", ["sink": target.option])
  }

  /// Pushes what `read` returns once in each interval, until the task is cancelled. Each receiver has a task of its own.
  static func push(
    to targets: [StatsdTarget], every interval: Int64, logger: Logger, _ read: @Sendable () async -> [MetricReading]
  ) async {
    await withDiscardingTaskGroup { group in
      var queues: [AsyncStream<[StatsdEncoder.Update]>.Continuation] = []
      for target in targets {
        let (rounds, queue) = AsyncStream.makeStream(
          of: [StatsdEncoder.Update].self, bufferingPolicy: .bufferingNewest(2))
        queues.append(queue)
        group.addTask {
          var sink = StatsdSink(target, logger: logger)
          for await updates in rounds { await sink.send(updates, within: interval) }
        }
      }
      var encoder = StatsdEncoder()
      // One push per collection interval, until the task is cancelled.
      while await sleep(for: .nanoseconds(interval)) {
        let updates: [StatsdEncoder.Update] = encoder.updates(from: await read())
        for (target, queue) in zip(targets, queues) {
          guard case .dropped(let lost) = queue.yield(updates) else { continue }
          StatsdSink(target, logger: logger).dropped.add(StatsdEncoder.packets(lost, target.dialect).count)
        }
      }
    }
  }

  private mutating func send(_ updates: [StatsdEncoder.Update], within interval: Int64) async {
    var left: ArraySlice<[UInt8]> = StatsdEncoder.packets(updates, target.dialect)[...]
    let began: Int64 = Metrics.now
    do throws(Failure) {
      let socket: Socket = try await open()
      while let packet = left.first {
        try await Self.write(packet, to: socket, since: began, limit: max(interval, 1_000_000_000))
        left.removeFirst()
        // Datagrams have no flow control: the receiver needs time to empty its buffer.
        if !target.isStream, left.count % Self.burst == 0 { await sleep(for: .milliseconds(1)) }
      }
    } catch {
      socket = nil
      attempts += 1
      dropped.add(left.count)
      guard !Task.isCancelled, warnedAt.map({ began - $0 > Self.warningInterval }) ?? true else { return }
      warnedAt = began
      logger.warn("failed to send metrics, retrying", ["option": "telemetry." + target.option, "error": error.reason])
    }
  }

  private mutating func open() async throws(Failure) -> Socket {
    if let socket, target.isStream || Metrics.now - openedAt < Self.lifetime { return socket }
    let address: SocketAddress = try await address()
    let opened: Socket
    do throws(SystemError) { opened = Socket(try address.startDial(target.isStream ? .stream : .datagram)) } catch {
      throw Failure(reason: "\(error.operation): \(error.errno.name)")
    }
    (socket, openedAt) = (opened, Metrics.now)
    return opened
  }

  /// After each failure the name's next address: `localhost` often has one on which nothing listens.
  private func address() async throws(Failure) -> SocketAddress {
    switch target.place {
    case .unixSocket(let path):
      do { return try SocketAddress(path: path) } catch { throw Failure(reason: "the socket's path is too long") }
    case .network(let host, let port):
      let found: [SocketAddress]
      do throws(RPCError) { found = try await Resolver.addresses(host, port) } catch {
        throw Failure(reason: error.message)
      }
      return found[attempts % found.count]
    }
  }

  private static func write(_ packet: [UInt8], to socket: Socket, since began: Int64, limit: Int64)
    async throws(Failure)
  {
    var rest: ArraySlice<UInt8> = packet[...]
    while !rest.isEmpty {
      let sent: Int = rest.withUnsafeBytes { bytes in
        bytes.baseAddress.map { serai_net_send(socket.descriptor, $0, bytes.count) } ?? 0
      }
      if sent >= 0 {
        rest = rest.dropFirst(sent)
        continue
      }
      guard sent == -Int(EAGAIN) else { throw Failure(reason: "send: \(Errno(rawValue: Int32(-sent)).name)") }
      // The socket is not on the reactor, so a full buffer is polled. Cancellation counts as a failure.
      guard Metrics.now - began < limit, await sleep(for: .milliseconds(5)) else {
        throw Failure(reason: "the receiver is too slow, or does not answer")
      }
    }
  }
}
