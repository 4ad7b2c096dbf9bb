internal import CSocketRights
internal import Linux

/// Lets a task with ids of its own bind ports below 1024 of the host's network, over which it holds no capability.
///
/// A BPF program on the task's cgroup has the kernel skip its check. No process takes part, so it works while neither agent nor
/// supervisor runs.
public struct LowPorts: Sendable, Equatable {
  /// The id of the node's `ClosedPorts`, which the task cannot bind; `noneClosed` in a network of its own.
  public var closed: UInt32
  /// The ports of the task's allocation, which all its users may bind.
  public var own: [UInt16]
  /// Whether the other ports are for all its users; else only for root.
  public var isForAllUsers: Bool

  /// A grant.
  public init(closed: UInt32, own: [UInt16], isForAllUsers: Bool = false) {
    (self.closed, self.own, self.isForAllUsers) = (closed, own, isForAllUsers)
  }

  /// No map has this id.
  public static let noneClosed: UInt32 = 0

  /// The first port that needs no privilege.
  public static let limit: Int = 1024

  /// Where the hybrid layout has its cgroup v2 hierarchy, the only kind that takes programs.
  static let hybridMount: String = "/sys/fs/cgroup/unified"

  /// Whether this host has such a hierarchy.
  static var hasHierarchy: Bool {
    ["/sys/fs/cgroup", hybridMount].contains {
      (try? FileDescriptor.open($0, [.path]).fileSystem().type) == 0x6367_7270
    }
  }

  /// The program. It answers 1 to leave a bind to the kernel's check, and 3 to allow it.
  ///
  /// - Parameters:
  ///   - root: the host id of the task's root.
  ///   - map: a descriptor of the closed ports.
  func program(root: UInt32, map: Int32) -> [DeviceProgram.Instruction] {
    typealias Instruction = DeviceProgram.Instruction
    /// Answers unless the jump is taken.
    func answer(_ value: Int32, unless code: UInt8, _ register: UInt8, _ operand: Int32) -> [Instruction] {
      [Instruction(code: code, destination: register, offset: 2, immediate: operand), .set(0, value), .exit]
    }
    func call(_ helper: Int32) -> Instruction { Instruction(code: 0x85, immediate: helper) }
    let (equal, equalIn32Bits, different, below): (UInt8, UInt8, UInt8, UInt8) = (0x15, 0x16, 0x55, 0xa5)
    // r6 = user_port of struct bpf_sock_addr, in the host's byte order.
    var code: [Instruction] = [.load(6, from: 1, at: 24), Instruction(code: 0xdc, destination: 6, immediate: 16)]
    code += answer(1, unless: below, 6, Int32(Self.limit))
    for port in own { code += answer(3, unless: different, 6, Int32(port)) }
    if !isForAllUsers {
      // bpf_get_current_uid_gid
      code += [call(15)] + answer(1, unless: equalIn32Bits, 0, Int32(bitPattern: root))
    }
    if closed == Self.noneClosed { return code + [.set(0, 3), .exit] }
    // bpf_map_lookup_elem(map, &port), with the port on the stack.
    code += [
      Instruction(code: 0x63, destination: 10, source: 6, offset: -4), .move(2, from: 10),
      Instruction(code: 0x07, destination: 2, immediate: -4),
      Instruction(code: 0x18, destination: 1, source: 1, immediate: map), Instruction(code: 0), call(1),
    ]
    code += answer(1, unless: different, 0, 0)
    code += [.load(0, from: 0, at: 0)] + answer(1, unless: equal, 0, 0)
    return code + [.set(0, 3), .exit]
  }
}

extension Child {
  /// Gives the task's group the program. On cgroup v1 the task gets a group of the same name in the v2 hierarchy for it, which
  /// commands that are run in the task join.
  func allow(_ ports: LowPorts, root: UInt32) throws(SystemError) {
    let hybrid: String = "\(LowPorts.hybridMount)/\(resources.cgroup)"
    if !cgroups.clonesIntoGroup {
      try Files.makeDirectories(hybrid)
      try Files.writeControl(hybrid + "/cgroup.procs", "0")
    }
    guard resources.joined == nil else { return }
    let group: FileDescriptor
    if let own = try cgroups.directory(resources.cgroup) {
      group = own
    } else {
      group = try FileDescriptor.open(hybrid, [.readOnly, .directory])
    }
    var map: OpenFile?
    if ports.closed != LowPorts.noneClosed {
      let number: Int32 = try SocketRights.check(serai_port_map_by_id(ports.closed), "open closed ports")
      map = OpenFile(FileDescriptor(adopting: number))
    }
    defer { withExtendedLifetime(map) {} }
    let code: [DeviceProgram.Instruction] = ports.program(root: root, map: map?.descriptor.number ?? -1)
    let result: Int32 = serai_attach_bind_program(group.number, code.flatMap(\.bytes), UInt32(code.count))
    _ = consume group
    _ = try SocketRights.check(result, "allow ports below 1024")
  }
}

enum SocketRights {
  static func check(_ result: Int32, _ operation: String) throws(SystemError) -> Int32 {
    guard result < 0 else { return result }
    throw SystemError(operation, "", Errno(rawValue: -result))
  }
}
