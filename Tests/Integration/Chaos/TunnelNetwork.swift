import CTunnel
import Glibc
import Linux
import Synchronization
import Testing

/// Hosts of a network that delays, loses and cuts: network namespaces, each with a tunnel device whose packets a thread of
/// this process carries from one to the other (tun(4)). Host 0 is the test's own namespace.
final class TunnelNetwork: Sendable {
  /// One direction between two hosts.
  struct Link: Sendable {
    /// Nanoseconds.
    var delay: Int64 = 0
    var jitter: Int64 = 0
    /// The share of packets that is lost, from 0 to 1.
    var loss = 0.0
    var isCut = false
  }

  private struct Settings {
    var links: [[Link]]
    var isClosed = false
  }

  private let prefix: String
  private let subnet: String
  private let devices: [Int32]
  private let settings: Mutex<Settings>
  private let ended = Semaphore()

  /// The next network's; no two of this process have the same.
  private static let numbers = Mutex(Int.random(in: 0..<256))

  /// Makes `count` hosts beside the test's own.
  init(_ scratch: Scratch, _ count: Int) async throws {
    let number = Self.numbers.withLock { next in
      next = (next + 1) % 256
      return next
    }
    prefix = "sc\(getpid() % 100_000)n\(number)"
    subnet = "10.\(64 + Int(getpid()) % 128).\(number)"
    settings = Mutex(Settings(links: Array(repeating: Array(repeating: Link(), count: count + 1), count: count + 1)))
    var devices: [Int32] = []
    for host in 0...count { devices.append(try Self.open(device: "\(prefix)h\(host)")) }
    self.devices = devices
    scratch.atEnd { [self] in await remove(scratch) }
    for host in 0...count {
      let device = "\(prefix)h\(host)"
      if host > 0 {
        try await ip(scratch, "netns", "add", namespace(of: host))
        try await ip(scratch, "link", "set", "dev", device, "netns", namespace(of: host))
        try await ip(scratch, "-n", namespace(of: host), "link", "set", "lo", "up")
      }
      let place = host > 0 ? ["-n", namespace(of: host)] : []
      try await ip(scratch, place + ["addr", "add", "\(address(of: host))/24", "dev", device])
      try await ip(scratch, place + ["link", "set", device, "txqueuelen", "2000", "up"])
    }
    try DetachedThread.start(named: "tunnels", stackBytes: 1 << 20) { [self] in
      carry()
      ended.signal()
    }
  }

  func namespace(of host: Int) -> String { "\(prefix)h\(host)" }
  func address(of host: Int) -> String { "\(subnet).\(host + 1)" }

  private static func open(device: String) throws -> Int32 {
    let number = tunnel_open(device)
    try #require(number >= 0, "the tunnel device \(device): errno \(-number)")
    return number
  }

  private func ip(_ scratch: Scratch, _ arguments: String...) async throws { try await ip(scratch, arguments) }

  private func ip(_ scratch: Scratch, _ arguments: [String]) async throws {
    let outcome = try await scratch.run("/usr/bin/env", ["ip"] + arguments)
    try #require(outcome.code == 0, "ip \(arguments.joined(separator: " ")): \(outcome)")
  }

  private func remove(_ scratch: Scratch) async {
    settings.withLock { $0.isClosed = true }
    ended.wait()
    for device in devices { close(device) }
    for host in 1..<devices.count {
      _ = try? await scratch.run("/usr/bin/env", ["ip", "netns", "del", namespace(of: host)])
    }
  }

  // MARK: what is wrong with it

  /// Changes links in one direction.
  func change(from: some Sequence<Int>, to: some Sequence<Int>, _ body: (inout Link) -> Void) {
    let targets = Array(to)
    settings.withLock { settings in
      for source in from { for target in targets where source != target { body(&settings.links[source][target]) } }
    }
  }

  /// No packet gets from one side to the other, nor back.
  func part(_ one: some Collection<Int>, from others: some Collection<Int>) {
    change(from: one, to: others) { $0.isCut = true }
    change(from: others, to: one) { $0.isCut = true }
  }

  /// Everything is well again.
  func heal() { change(from: devices.indices, to: devices.indices) { $0 = Link() } }

  // MARK: the thread

  private func carry() {
    var waiting: [(due: Int64, target: Int, packet: [UInt8])] = []
    var random = SystemRandomNumberGenerator()
    var polled = devices.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
    var buffer = [UInt8](repeating: 0, count: 65_536)
    while true {
      let now = Clock.monotonicNanoseconds
      while let first = waiting.first, first.due <= now {
        _ = write(devices[first.target], first.packet, first.packet.count)
        waiting.removeFirst()
      }
      let wait = waiting.first.map { min(20, max(0, ($0.due - now) / 1_000_000)) } ?? 20
      guard poll(&polled, nfds_t(polled.count), Int32(wait)) >= 0 || errno == EINTR else { return }
      if settings.withLock({ $0.isClosed }) { return }
      for source in polled.indices where polled[source].revents & Int16(POLLIN) != 0 {
        for _ in 0..<64 {
          let count = read(devices[source], &buffer, buffer.count)
          guard count > 0 else { break }
          // IPv4 alone; the last byte of the address is the host.
          guard count >= 20, buffer[0] >> 4 == 4, buffer[19] >= 1, Int(buffer[19]) <= devices.count else { continue }
          let target = Int(buffer[19]) - 1
          let link = settings.withLock { $0.links[source][target] }
          if link.isCut || link.loss > 0 && Double.random(in: 0..<1, using: &random) < link.loss { continue }
          if link.delay == 0 {
            _ = write(devices[target], buffer, count)
            continue
          }
          let jitter = link.jitter > 0 ? Int64.random(in: -link.jitter...link.jitter, using: &random) : 0
          let due = Clock.monotonicNanoseconds + max(0, link.delay + jitter)
          let place = waiting.lastIndex { $0.due <= due }.map { $0 + 1 } ?? 0
          waiting.insert((due, target, Array(buffer[..<count])), at: place)
        }
      }
    }
  }
}
