internal import CLinux
internal import Glibc
internal import Linux

/// A filter that keeps a task from making set-user-id and set-group-id files. In a volume such a file would have the ids of the host's
/// root, and work for the host's users.
///
/// The set-user-id bit need only be refused to chmod(2) and its variants. A task can also create an empty file with the bit, but the
/// kernel clears it when the file grows, unless the writer has CAP_FSETID over the host. The caller must withhold that capability.
///
/// The set-group-id bit survives writes while the group cannot execute the file, and an ACL can change that afterwards. So it is also
/// refused when a file is created. Directories need the bit, and a filter cannot tell them apart: the `CallBroker` does that.
enum SetuidLock {
  /// A call's number, and which of its arguments is the mode.
  private typealias Call = (number: UInt32, modeArgument: UInt32)
  /// The calls of one ABI that take a mode. The mode of `opens` follows their flags, and counts only if those create a file.
  private typealias Calls = (changes: [Call], creates: [Call], opens: [Call])

  private static let setuidBit: UInt32 = 0o4000
  private static let setgidBit: UInt32 = 0o2000
  /// O_CREAT and __O_TMPFILE.
  private static let creatingFlags: UInt32 = 0o100 | 0o20000000
  // These have one number in all ABIs.
  private static let fchmodat2: Call = (452, 2)
  private static let openat2: UInt32 = 437

  private static var allow: FilterInstruction { .answer(RuleSet.Action.allow.code) }
  private static var refuse: FilterInstruction { .answer(RuleSet.Action.error(UInt32(EPERM)).code) }
  /// SECCOMP_RET_USER_NOTIF. The broker's filter is newer, and so gets the call. Without that filter the call fails.
  private static var leaveToBroker: FilterInstruction { .answer(0x7fc0_0000) }

  /// Locks this process and its descendants.
  /// - Parameter isFileTool: this process becomes Serai's own program, which needs openat2(2).
  static func install(isBrokered: Bool, isFileTool: Bool) throws(SystemError) {
    let key: UInt64? = isFileTool ? nil : .random(in: 1 ... .max)
    try CurrentProcess.installFilter(program(isBrokered: isBrokered, openat2Key: key), logging: false)
    serai_set_openat2_key(key ?? 0)
  }

  /// Ends what `isBrokered` has left open.
  static func refuseGroupBit() throws(SystemError) {
    try CurrentProcess.installFilter(program(isBrokered: false, openat2Key: nil), logging: false)
  }

  /// Holds in every ABI. It is a program of its own, so that it holds with any policy.
  /// - Parameter openat2Key: openat2(2) has its mode in memory, so it fails as on an old kernel, and programs use openat(2). The steps
  ///   up to the task's program cannot, and show this number in a spare argument. Nil allows the call.
  static func program(for processor: Processor = .host, isBrokered: Bool, openat2Key: UInt64?) -> [UInt8] {
    // chmod, fchmod and fchmodat; creat, mknod and mknodat; open and openat. 64-bit ARM has only the newer ones.
    let isX86 = processor.x32 != nil
    let ownCalls: Calls =
      isX86
      ? ([(90, 1), (91, 1), (268, 2)], [(85, 1), (133, 1), (259, 2)], [(2, 2), (257, 3)])
      : ([(52, 1), (53, 2)], [(33, 2)], [(56, 3)])
    let foreignCalls: Calls = (
      [(15, 1), (94, 1), (isX86 ? 306 : 333, 2)], [(8, 1), (14, 1), (isX86 ? 297 : 324, 2)],
      [(5, 2), (isX86 ? 295 : 322, 3)]
    )
    let own = rules(for: ownCalls, onSetgid: isBrokered ? leaveToBroker : refuse, openat2Key: openat2Key)
    let foreign = rules(for: foreignCalls, onSetgid: refuse, openat2Key: openat2Key)

    let choice: [FilterInstruction] = [.load(Offset.architecture), .skip(UInt8(own.count), ifNotEqual: processor.own)]
    return (choice + own + foreign).flatMap(\.bytes)
  }

  private static func rules(for calls: Calls, onSetgid: FilterInstruction, openat2Key: UInt64?) -> [FilterInstruction] {
    let withoutX32Bit = FilterInstruction(code: FilterInstruction.Code.and, value: ~0x4000_0000)
    var rules: [FilterInstruction] = [.load(Offset.number), withoutX32Bit]
    func add(_ number: UInt32, _ check: [FilterInstruction]) {
      rules += [.skip(UInt8(check.count + 1), ifNotEqual: number)] + check + [allow]
    }
    func test(_ argument: UInt32, for bits: UInt32, then: [FilterInstruction]) -> [FilterInstruction] {
      let jump = FilterInstruction(code: FilterInstruction.Code.jumpIfBits, ifFalse: UInt8(then.count), value: bits)
      return [.load(Offset.argument(argument)), jump] + then
    }

    for (number, mode) in calls.changes + [fchmodat2] {
      add(number, test(mode, for: setuidBit, then: [refuse]) + test(mode, for: setgidBit, then: [onSetgid]))
    }
    for (number, mode) in calls.creates { add(number, test(mode, for: setgidBit, then: [refuse])) }
    for (number, mode) in calls.opens {
      add(number, test(mode - 1, for: creatingFlags, then: test(mode, for: setgidBit, then: [refuse])))
    }
    if let openat2Key {
      let spare = Offset.argument(4)
      let check: [FilterInstruction] = [
        .load(spare), .skip(3, ifNotEqual: UInt32(truncatingIfNeeded: openat2Key)),
        .load(spare + 4), .skip(1, ifNotEqual: UInt32(openat2Key >> 32)),
        allow, .answer(RuleSet.Action.error(UInt32(ENOSYS)).code),
      ]
      add(openat2, check)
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
