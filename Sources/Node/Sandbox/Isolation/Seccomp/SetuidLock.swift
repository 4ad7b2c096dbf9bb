internal import Linux

/// A filter that keeps a task from making set-user-id files. In a volume such a file would belong to the host's root, and work for
/// the host's users.
///
/// It need only refuse the bit to chmod(2) and its variants. A task can also create an empty file with the bit, but the kernel clears
/// it when the file grows, unless the writer has CAP_FSETID over the host. The caller must withhold that capability.
enum SetuidLock {
  /// A call's number, and which of its arguments is the mode.
  private typealias Call = (number: UInt32, modeArgument: UInt32)

  private static let setuidBit: UInt32 = 0o4000
  /// It has one number in all ABIs.
  private static let fchmodat2: Call = (452, 2)

  /// Answers these calls with EPERM in every ABI. It is a program of its own, so that it holds with any policy.
  static func program(for processor: Processor = .host) -> [UInt8] {
    // chmod, fchmod and fchmodat. 64-bit ARM lacks the first.
    let isX86 = processor.x32 != nil
    let own = rules(for: isX86 ? [(90, 1), (91, 1), (268, 2)] : [(52, 1), (53, 2)])
    let foreign = rules(for: [(15, 1), (94, 1), (isX86 ? 306 : 333, 2)])

    let choice: [FilterInstruction] = [.load(Offset.architecture), .skip(UInt8(own.count), ifNotEqual: processor.own)]
    return (choice + own + foreign).flatMap(\.bytes)
  }

  private static func rules(for calls: [Call]) -> [FilterInstruction] {
    let allow = FilterInstruction.answer(RuleSet.Action.allow.code)
    let refuse = FilterInstruction.answer(RuleSet.Action.error(UInt32(Errno.notPermitted.rawValue)).code)
    let nextIfSetuid = FilterInstruction(code: FilterInstruction.Code.jumpIfBits, ifFalse: 1, value: setuidBit)
    let withoutX32Bit = FilterInstruction(code: FilterInstruction.Code.and, value: ~0x4000_0000)

    var rules: [FilterInstruction] = [.load(Offset.number), withoutX32Bit]
    for call in calls + [fchmodat2] {
      let check: [FilterInstruction] = [.load(Offset.argument(call.modeArgument)), nextIfSetuid, refuse, allow]
      rules += [.skip(UInt8(check.count), ifNotEqual: call.number)] + check
    }
    return rules + [allow]
  }

  /// Places in struct seccomp_data.
  private enum Offset {
    static let number: UInt32 = 0
    static let architecture: UInt32 = 4

    /// The low half of an argument.
    static func argument(_ index: UInt32) -> UInt32 { 16 + 8 * index }
  }
}
