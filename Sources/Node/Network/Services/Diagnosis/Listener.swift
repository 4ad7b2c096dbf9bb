internal import Linux
internal import Net
internal import Workload

/// A socket on which a task waits for callers.
struct Listener: Hashable, Sendable, CustomStringConvertible {
  enum Transport: String, CaseIterable, Sendable { case tcp, udp }

  var transport: Transport
  var address: IPAddress
  var port: Int

  var description: String { address.isIPv6 ? "[\(address)]:\(port)" : "\(address):\(port)" }

  /// The listeners in a table such as /proc/net/tcp6, with their inodes. Pure.
  static func parse(_ table: [UInt8], _ transport: Transport) -> [(listener: Listener, inode: UInt64)] {
    // TCP_LISTEN; and TCP_CLOSE, which for UDP means bound but not connected.
    let waiting: Substring = transport == .tcp ? "0A" : "07"

    return table.split(separator: UInt8(ascii: "\n")).compactMap { line in
      let columns: [Substring] = line.split(separator: UInt8(ascii: " ")).map { Substring(decoding: $0, as: UTF8.self) }
      guard columns.count > 9, columns[3] == waiting, let inode = UInt64(columns[9]) else { return nil }

      let local: [Substring] = columns[1].split(separator: ":")
      guard local.count == 2, let address = address(local[0]), let port = UInt16(local[1], radix: 16) else {
        return nil
      }
      return (Listener(transport: transport, address: address.unmapped, port: Int(port)), inode)
    }
  }

  /// The kernel prints an address as 32-bit words in the host's byte order.
  private static func address(_ digits: Substring) -> IPAddress? {
    var bytes: [UInt8] = []
    var rest: Substring = digits
    while !rest.isEmpty {
      guard let word = UInt32(rest.prefix(8), radix: 16) else { return nil }
      bytes += withUnsafeBytes(of: word) { Array($0) }
      rest = rest.dropFirst(8)
    }
    return IPAddress(bytes: bytes)
  }
}

extension TaskProcesses {
  private static let mostDescriptors: Int = 20_000
  /// Listeners come first in a table of TCP sockets.
  private static let tableBytes: Int = 1 << 20

  /// The task's own listeners, without those of others in its network. Nil if it has gone, or has too many open files. Blocks.
  var listeners: [Listener]? {
    let processes: [Int32] = all
    var sockets: Set<UInt64> = []
    var budget: Int = Self.mostDescriptors
    for process in processes {
      let descriptors: [String] = Self.descriptors(of: process, limit: budget)
      budget -= max(descriptors.count, 1)
      guard budget > 0 else { return nil }
      sockets.formUnion(descriptors.compactMap(Self.socketInode))
    }

    // The last is the least likely to be the init, and all share one network.
    guard let process = processes.last(where: { Files.exists("/proc/\($0)/net/tcp") }) else { return nil }
    var found: Set<Listener> = []
    for transport in Listener.Transport.allCases where !sockets.isEmpty {
      for family in ["", "6"] {
        let table: [UInt8] = Self.beginning(of: "/proc/\(process)/net/\(transport.rawValue)\(family)")
        found.formUnion(Listener.parse(table, transport).filter { sockets.contains($0.inode) }.map(\.listener))
      }
    }
    return found.sorted { ($0.port, $0.address) < ($1.port, $1.address) }
  }

  /// The link is only read: following it would touch a file system of the task's choice.
  private static func socketInode(_ link: String) -> UInt64? {
    let prefix: String = "socket:["
    guard let target = try? Files.readLink(link), target.hasPrefix(prefix) else { return nil }
    return UInt64(target.dropFirst(prefix.count).dropLast())
  }

  private static func beginning(of path: String) -> [UInt8] {
    guard let file = try? OpenFile(FileDescriptor.open(path)) else { return [] }
    var bytes: [UInt8] = []
    while bytes.count < tableBytes, let more = try? file.descriptor.read(upTo: 64 << 10), !more.isEmpty {
      bytes += more
    }
    return bytes
  }
}
