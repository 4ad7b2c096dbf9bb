/// An instruction of the kernel's classic BPF, as far as system call filters need them (seccomp(2)).
struct FilterInstruction {
  var code: UInt16
  var ifTrue: UInt8 = 0
  var ifFalse: UInt8 = 0
  var value: UInt32

  enum Code {
    static let load: UInt16 = 0x20
    static let and: UInt16 = 0x54
    static let answer: UInt16 = 0x06
    static let jumpIfEqual: UInt16 = 0x15
    static let jumpIfAtLeast: UInt16 = 0x35
  }

  var bytes: [UInt8] {
    [UInt8(truncatingIfNeeded: code), UInt8(truncatingIfNeeded: code >> 8), ifTrue, ifFalse]
      + (0..<4).map { UInt8(truncatingIfNeeded: value >> UInt32(8 * $0)) }
  }
}

extension FilterInstruction {
  static func load(_ offset: UInt32) -> FilterInstruction {
    FilterInstruction(code: Code.load, value: offset)
  }
  static func answer(_ value: UInt32) -> FilterInstruction {
    FilterInstruction(code: Code.answer, value: value)
  }
  /// Skips the next instruction unless equal, or unless above or equal.
  static func next(ifEqual value: UInt32) -> FilterInstruction {
    FilterInstruction(code: Code.jumpIfEqual, ifFalse: 1, value: value)
  }
  static func next(ifAtLeast value: UInt32) -> FilterInstruction {
    FilterInstruction(code: Code.jumpIfAtLeast, ifFalse: 1, value: value)
  }
  static func skip(_ count: UInt8, ifEqual value: UInt32) -> FilterInstruction {
    FilterInstruction(code: Code.jumpIfEqual, ifTrue: count, value: value)
  }
  static func skip(_ count: UInt8, ifNotEqual value: UInt32) -> FilterInstruction {
    FilterInstruction(code: Code.jumpIfEqual, ifFalse: count, value: value)
  }
}
