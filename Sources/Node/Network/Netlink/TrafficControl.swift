internal import CNetlink
public import Linux

/// An instruction of classic BPF: `struct sock_filter`.
public struct BPFInstruction: Equatable, Sendable {
  /// The operation.
  public var code: UInt16
  /// How many instructions a jump skips when its condition holds.
  public var jumpIfTrue: UInt8 = 0
  /// How many instructions a jump skips otherwise.
  public var jumpIfFalse: UInt8 = 0
  /// The constant operand.
  public var operand: UInt32

  /// An instruction that skips nothing.
  public init(code: UInt16, operand: UInt32) {
    self.code = code
    self.operand = operand
  }
}

extension RouteSocket {
  /// The two places where a link's frames can be filtered.
  public enum Direction: UInt32, Sendable {
    /// Frames that the link receives: TC_H_MIN_INGRESS under TC_H_CLSACT.
    case ingress = 0xffff_fff2
    /// Frames that the link sends.
    case egress = 0xffff_fff3
  }

  /// Installs or replaces a `tc` filter whose program returns a `TC_ACT_*` verdict. It goes away with the link.
  public func setFilter(_ program: [BPFInstruction], on link: Int32, _ direction: Direction) throws(SystemError) {
    var queue = tcmsg()
    queue.tcm_ifindex = link
    queue.tcm_handle = 0xffff_0000
    queue.tcm_parent = 0xffff_fff1
    try tolerating(.fileExists) { () throws(SystemError) in
      try socket.request(
        RTM_NEWQDISC, flags: NetlinkSocket.create, header: queue, [Attribute(TCA_KIND, text: "clsact")],
        to: ("add qdisc clsact", "#\(link)"))
    }
    let code: [UInt8] = program.flatMap {
      rawBytes(of: $0.code) + [$0.jumpIfTrue, $0.jumpIfFalse] + rawBytes(of: $0.operand)
    }
    let options = [
      Attribute(TCA_BPF_OPS_LEN, value: UInt16(clamping: program.count)), Attribute(TCA_BPF_OPS, bytes: code),
      Attribute(TCA_BPF_FLAGS, value: UInt32(TCA_BPF_FLAG_ACT_DIRECT)),
    ]
    try socket.request(
      RTM_NEWTFILTER, flags: NetlinkSocket.replace, header: filterHeader(link, direction),
      [Attribute(TCA_KIND, text: "bpf"), Attribute(TCA_OPTIONS, options)], to: ("add filter bpf", "#\(link)"))
  }

  /// Removes the filter that `setFilter` installed, if there is one.
  public func removeFilter(on link: Int32, _ direction: Direction) throws(SystemError) {
    try tolerating(.noSuchFile, .invalidArgument) { () throws(SystemError) in
      try socket.request(RTM_DELTFILTER, header: filterHeader(link, direction), to: ("delete filter", "#\(link)"))
    }
  }

  private func filterHeader(_ link: Int32, _ direction: Direction) -> tcmsg {
    var header = tcmsg()
    header.tcm_ifindex = link
    header.tcm_handle = 1
    header.tcm_parent = direction.rawValue
    // Priority 1, protocol ETH_P_ALL.
    header.tcm_info = 1 << 16 | UInt32(UInt16(3).bigEndian)
    return header
  }
}
