internal import CSocketRights
public import Linux

/// Keeps tasks from binding the agent's ports. A task that took one during a restart would receive the callers' tokens, and keep the
/// agent from starting.
///
/// One BPF program on the supervisor's group in the cgroup v2 hierarchy refuses the ports. All tasks are below that group, in the
/// hybrid layout too, where they inherit the supervisor's. So it costs a task's start nothing, holds while neither agent nor supervisor
/// runs, and goes with the group.
public enum AgentPorts {
  private typealias Instruction = DeviceProgram.Instruction

  private static let programName: String = "serai_agent"

  /// Operation codes of the kernel's linux/bpf.h.
  private enum Code {
    static let loadWide: UInt8 = 0x18
    static let fromBigEndian: UInt8 = 0xdc
    static let jumpIfEqual: UInt8 = 0x15
    static let jumpIfSameAsRegister: UInt8 = 0x1d
    static let call: UInt8 = 0x85
  }

  /// Closes these ports of the caller's network, and opens those of an earlier call again. Blocks.
  /// - Parameter cgroup: the supervisor's group, which must exist.
  public static func close(_ ports: [UInt16], below cgroup: String) throws(SystemError) {
    let group = try openGroup(cgroup)
    let code = program(ports: ports, network: serai_network_cookie())
    let result = serai_replace_bind_program(group.number, programName, code.flatMap(\.bytes), UInt32(code.count))
    _ = consume group
    _ = try SocketRights.check(result, "attach a BPF program")
  }

  /// Opens the supervisor's group in the cgroup v2 hierarchy, for a program that must hold for all tasks and not for the agent.
  static func openGroup(_ cgroup: String) throws(SystemError) -> FileDescriptor {
    guard let hierarchy = try TrackingHierarchy.all().first(where: \.isUnified) else {
      throw SystemError(
        "find", "a cgroup v2 hierarchy", .notSupported, advice: "boot with the unified or hybrid layout")
    }
    if hierarchy.isInside(cgroup) {
      throw SystemError(
        "close ports in", cgroup, .invalidArgument, advice: "the agent runs there: change cgroup_parent")
    }

    return try FileDescriptor.open("\(hierarchy.mount)/\(cgroup)", [.readOnly, .directory])
  }

  /// The program answers 0 to refuse a bind, and 1 to leave it to the kernel's checks.
  /// - Parameter network: the cookie of the agent's network namespace; 0 for the host's first one.
  private static func program(ports: [UInt16], network: UInt64) -> [Instruction] {
    let allow: [Instruction] = [.set(0, 1), .exit]
    let refuse: [Instruction] = [.set(0, 0), .exit]
    // bpf_get_netns_cookie(r1), where r1 is the program's argument, or null for the first namespace.
    let getCookie = Instruction(code: Code.call, immediate: 122)
    // Of user_port in struct bpf_sock_addr.
    let portOffset: Int16 = 24

    var code: [Instruction] = [.load(6, from: 1, at: portOffset)]
    code.append(Instruction(code: Code.fromBigEndian, destination: 6, immediate: 16))
    for (index, port) in ports.enumerated() {
      let pastAllow = Int16(ports.count - index - 1 + allow.count)
      code.append(Instruction(code: Code.jumpIfEqual, destination: 6, offset: pastAllow, immediate: Int32(port)))
    }
    code += allow

    // A task with a network of its own may use any port.
    code += [getCookie, .move(6, from: 0)]
    if network == 0 {
      code += [.set(1, 0), getCookie]
    } else {
      code.append(Instruction(code: Code.loadWide, immediate: Int32(truncatingIfNeeded: network)))
      code.append(Instruction(code: 0, immediate: Int32(truncatingIfNeeded: network >> 32)))
    }
    code.append(Instruction(code: Code.jumpIfSameAsRegister, source: 6, offset: Int16(allow.count)))
    return code + allow + refuse
  }
}
