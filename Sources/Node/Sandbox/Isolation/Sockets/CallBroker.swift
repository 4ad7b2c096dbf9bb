internal import CCallBroker
public import Linux

/// Gives CAP_NET_RAW and CAP_MKNOD effect in tasks with ids of their own, for which the kernel asks for them over the host.
///
/// A filter hands their calls for raw and packet sockets, and for nodes of the devices that they may open, to one process of the
/// node, `serai-sockets`. If the caller holds the capability, it makes the socket in the caller's network, or the node where the
/// caller could create a file. It also sets the set-group-id bit on directories for tasks under the `SetuidLock`.
///
/// It runs only while such tasks do, and outlives the supervisor. Its code is `CCallBroker`.
public final class CallBroker {
  private var control: OpenFile?

  /// Starts nothing yet.
  public init() {}

  /// Has the calls of a task's filter answered from now on.
  public func serve(_ listener: borrowing FileDescriptor) throws(SystemError) {
    if let control,
      (try? UnixSocket.send([0], descriptors: [listener.number], over: control.descriptor.number, blocking: false))
        == true
    {
      return
    }
    let number: Int32 = try SocketRights.check(serai_broker_start(), "start serai-sockets")
    control = OpenFile(FileDescriptor(adopting: number))
    _ = try UnixSocket.send([0], descriptors: [listener.number], over: number, blocking: false)
  }
}

extension Sandbox {
  /// Empty for a task that needs no broker.
  var brokerSteps: [Step] {
    let rawSockets: Bool = allowsRawSockets && userNamespace != nil
    let nodes: [DeviceRule] = brokeredDevices
    guard rawSockets || !nodes.isEmpty || brokersGroupBit else { return [] }
    return [.broker(rawSockets: rawSockets, nodes: nodes, groupBit: brokersGroupBit)]
  }

  /// The devices of which the broker makes nodes for the task.
  var brokeredDevices: [DeviceRule] {
    guard allowsNewNodes, userNamespace != nil, let rules = limits.devices else { return [] }
    return rules
      + devices.compactMap(\.number).map { DeviceRule(isBlock: $0.isBlock, major: $0.major, minor: $0.minor) }
  }
}

extension Plan {
  /// Whether device nodes open in a container's root and volumes. They do where it can make them; the cgroup says which.
  var opensNodes: Bool {
    hasImage
      && (!hasOwnIDs || steps.contains { if case .broker(_, let nodes, _) = $0 { !nodes.isEmpty } else { false } })
  }
}

extension Child {
  /// Installs the filter and hands its listener to the supervisor.
  func handCallsToBroker(rawSockets: Bool, nodes: [DeviceRule], groupBit: Bool) throws(SystemError) {
    let devices: [serai_device] = nodes.map {
      serai_device(is_block: $0.isBlock, has_all_minors: $0.minor == nil, major: $0.major, minor: $0.minor ?? 0)
    }
    let number: Int32 = serai_broker_filter(rawSockets, groupBit, devices, Int32(clamping: devices.count))
    guard number >= 0 else {
      // Otherwise the task could install a listener of its own, and let the calls through.
      if groupBit { try SetuidLock.refuseGroupBit() }
      let lost: [String?] = [
        groupBit ? "chmod refuses the set-group-id bit" : nil,
        rawSockets ? "NET_RAW has no effect: add it with cap_add" : nil,
        nodes.isEmpty ? nil : "MKNOD has no effect without userns_mode = \"host\"",
      ]
      let what: String = lost.compactMap { $0 }.joined(separator: "; ")
      return send(Report(isFailure: false, step: .seccomp, errno: Errno(rawValue: -number), object: what))
    }
    let listener = FileDescriptor(adopting: number)
    _ = try UnixSocket.send([Report.listenerKind], descriptors: [number], over: reportSocket, blocking: true)
    _ = consume listener
  }
}
