internal import Net
internal import Netlink

/// A condition on the bytes of a frame, which compiles to classic BPF.
indirect enum FrameTest: Sendable {
  /// The `size` bytes (1, 2 or 4) at `offset`, as a big-endian number under `mask`, equal `value`.
  case field(offset: UInt32, size: Int, mask: UInt32, value: UInt32)
  case all([FrameTest])
  case any([FrameTest])
  case not(FrameTest)

  /// The frame has these bytes at `offset`; with a `mask`, only in its bits.
  static func bytes(_ bytes: [UInt8], at offset: UInt32, mask: [UInt8]? = nil) -> FrameTest {
    func number(_ bytes: ArraySlice<UInt8>) -> UInt32 { bytes.reduce(0) { $0 << 8 | UInt32($1) } }
    var fields: [FrameTest] = []
    var start = 0
    while let size = [4, 2, 1].first(where: { start + $0 <= bytes.count }) {
      let bits: UInt32 = mask.map { number($0[start..<start + size]) } ?? .max
      let value = number(bytes[start..<start + size]) & bits
      if bits != 0 { fields.append(.field(offset: offset + UInt32(start), size: size, mask: bits, value: value)) }
      start += size
    }
    return .all(fields)
  }

  /// The address at `offset` is in `network`.
  static func network(_ network: IPNetwork, at offset: UInt32) -> FrameTest {
    bytes(network.address.bytes, at: offset, mask: IPAddress(network.family, value: ~network.hostMask).bytes)
  }

  /// A `tc` program that drops the frames that fail the test and leaves the others to later filters.
  ///
  /// A frame that ends before a tested field passes. It is too short for the header that it claims, so its receiver drops it.
  var program: [BPFInstruction] {
    let (drop, pass): (UInt32, UInt32) = (2, .max)
    var reversed = [drop, pass].map { BPFInstruction(code: 0x06, operand: $0) }
    _ = compile(into: &reversed, ifTrue: 1, ifFalse: 0)
    return reversed.reversed()
  }

  /// Compiles backwards, so that every jump's target is known. Positions count from the end of the program; returns that
  /// of the test's first instruction. The tests of `PortFilter` are far shorter than a jump's reach of 255.
  private func compile(into reversed: inout [BPFInstruction], ifTrue: Int, ifFalse: Int) -> Int {
    switch self {
    case .field(let offset, let size, let mask, let value):
      var jump = BPFInstruction(code: 0x15, operand: value)
      jump.jumpIfTrue = UInt8(reversed.count - 1 - ifTrue)
      jump.jumpIfFalse = UInt8(reversed.count - 1 - ifFalse)
      reversed.append(jump)
      if mask != .max { reversed.append(BPFInstruction(code: 0x54, operand: mask)) }
      reversed.append(BPFInstruction(code: size == 4 ? 0x20 : size == 2 ? 0x28 : 0x30, operand: offset))
      return reversed.count - 1
    case .all(let tests):
      return tests.reversed().reduce(ifTrue) { $1.compile(into: &reversed, ifTrue: $0, ifFalse: ifFalse) }
    case .any(let tests):
      return tests.reversed().reduce(ifFalse) { $1.compile(into: &reversed, ifTrue: ifTrue, ifFalse: $0) }
    case .not(let test):
      return test.compile(into: &reversed, ifTrue: ifFalse, ifFalse: ifTrue)
    }
  }
}
