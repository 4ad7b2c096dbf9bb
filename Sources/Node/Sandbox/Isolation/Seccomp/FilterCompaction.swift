/// An instruction of the kernel's classic BPF, as far as system call filters need them (seccomp(2)).
struct FilterInstruction: Equatable {
  var code: UInt16
  var ifTrue: UInt8
  var ifFalse: UInt8
  var value: UInt32

  enum Code {
    static let load: UInt16 = 0x20
    static let and: UInt16 = 0x54
    static let answer: UInt16 = 0x06
    static let jump: UInt16 = 0x05
    static let jumpIfEqual: UInt16 = 0x15
    static let jumpIfAbove: UInt16 = 0x25
    static let jumpIfAtLeast: UInt16 = 0x35
    static let jumpIfBits: UInt16 = 0x45
    static let comparisons: Set<UInt16> = [jumpIfEqual, jumpIfAbove, jumpIfAtLeast]
  }

  var bytes: [UInt8] {
    [UInt8(truncatingIfNeeded: code), UInt8(truncatingIfNeeded: code >> 8), ifTrue, ifFalse]
      + (0..<4).map { UInt8(truncatingIfNeeded: value >> UInt32(8 * $0)) }
  }

  /// The instructions of a program; nil when there is half a one.
  static func decode(_ program: [UInt8]) -> [FilterInstruction]? {
    guard program.count % 8 == 0 else { return nil }
    return stride(from: 0, to: program.count, by: 8).map { at in FilterInstruction(program[at..<(at + 8)]) }
  }

  init(code: UInt16, ifTrue: UInt8 = 0, ifFalse: UInt8 = 0, value: UInt32) {
    self.code = code
    self.ifTrue = ifTrue
    self.ifFalse = ifFalse
    self.value = value
  }

  /// Reads eight bytes.
  private init(_ bytes: ArraySlice<UInt8>) {
    func number(_ places: Range<Int>) -> UInt32 {
      var number: UInt32 = 0
      for place in places.reversed() { number = number << 8 | UInt32(bytes[bytes.startIndex + place]) }
      return number
    }
    code = UInt16(truncatingIfNeeded: number(0..<2))
    ifTrue = bytes[bytes.startIndex + 2]
    ifFalse = bytes[bytes.startIndex + 3]
    value = number(4..<8)
  }

  /// Whether a conditional jump is taken for this number.
  func holds(for number: UInt32) -> Bool {
    switch code {
    case Code.jumpIfEqual: number == value
    case Code.jumpIfAbove: number > value
    case Code.jumpIfAtLeast: number >= value
    default: number & value != 0
    }
  }
}

/// Makes one short program of a filter's long ones. libseccomp writes an instruction or two for each call by its number;
/// here neighbours with the same answer share one. The kernel translates a filter anew for every process that installs it,
/// which takes it 0.3 µs for an instruction: with 600 of them as long as everything else that a task's identity needs.
///
/// What the programs say is worked out by running them, for every number that makes a difference to them, with the
/// arguments left open.
struct FilterCompaction {
  /// What becomes of a call, as far as it depends on its arguments.
  indirect enum Verdict: Equatable {
    case answer(UInt32)
    /// The word of `seccomp_data` at `offset`, with a mask, compared as `jump` says.
    case test(offset: UInt32, mask: UInt32, jump: FilterInstruction, yes: Verdict, no: Verdict)
  }
  private enum Value {
    case known(UInt32)
    /// An architecture that is none of `architectures`; which one is not known.
    case otherArchitecture
    case word(offset: UInt32, mask: UInt32)
  }
  /// How a word of the arguments has been found to compare on the way to an instruction.
  private struct Finding {
    var offset: UInt32
    var mask: UInt32
    var jump: FilterInstruction
    var holds: Bool
  }
  /// Something that this reader of programs does not understand: they stay as they are.
  private struct NotUnderstood: Error {}

  private static let architectures: [UInt32] = [Processor.host.own, Processor.host.foreign]
  private static let numberOffset: UInt32 = 0
  private static let architectureOffset: UInt32 = 4

  private let programs: [[FilterInstruction]]

  /// One program that gives the answers of all; nil when they cannot be brought into one. Other architectures than
  /// this processor's must get one answer for every call.
  static func compact(_ programs: [[UInt8]]) -> [UInt8]? {
    let decoded = programs.compactMap { FilterInstruction.decode($0) }
    guard !decoded.isEmpty, decoded.count == programs.count else { return nil }
    return try? FilterCompaction(programs: decoded).program().flatMap(\.bytes)
  }

  private func program() throws(NotUnderstood) -> [FilterInstruction] {
    // A program can tell two numbers apart only at one that it names.
    let named = Set(programs.joined().filter { FilterInstruction.Code.comparisons.contains($0.code) }.map(\.value))
    let borders = named.union(named.map { $0 &+ 1 }).union([0]).sorted()
    func ranges(of architecture: Value) throws(NotUnderstood) -> [(first: UInt32, verdict: Verdict)] {
      var found: [(first: UInt32, verdict: Verdict)] = []
      for first in borders {
        let verdict: Verdict = try verdict(number: first, architecture)
        if found.last?.verdict != verdict { found.append((first, verdict)) }
      }
      return found
    }
    let others: [Verdict] = try ranges(of: .otherArchitecture).map(\.verdict)
    guard others.count == 1, case .answer = others[0] else { throw NotUnderstood() }
    var code: [FilterInstruction] = Self.instructions(for: others[0])
    for architecture in Self.architectures.reversed() {
      let own: [(first: UInt32, verdict: Verdict)] = try ranges(of: .known(architecture))
      if own.map(\.verdict) == others { continue }
      let calls: [FilterInstruction] =
        [FilterInstruction(code: FilterInstruction.Code.load, value: Self.numberOffset)] + Self.search(own[...])
      code = Self.branch(
        FilterInstruction(code: FilterInstruction.Code.jumpIfEqual, value: architecture), yes: calls, no: code)
    }
    return [FilterInstruction(code: FilterInstruction.Code.load, value: Self.architectureOffset)] + code
  }

  // MARK: Reading

  private func verdict(number: UInt32, _ architecture: Value) throws(NotUnderstood) -> Verdict {
    var result = Verdict.answer(0x7fff_0000)
    for program in programs {
      var budget = 4096
      let next = try Self.run(program, at: 0, .known(0), number, architecture, [], &budget)
      result = Self.stricter(result, next)
    }
    return result
  }

  private static func run(
    _ program: [FilterInstruction], at start: Int, _ initial: Value, _ number: UInt32, _ architecture: Value,
    _ findings: [Finding], _ budget: inout Int
  ) throws(NotUnderstood) -> Verdict {
    var value = initial
    var at = start
    while at < program.count, budget > 0 {
      budget -= 1
      let instruction = program[at]
      at += 1
      switch instruction.code {
      case FilterInstruction.Code.load:
        switch instruction.value {
        case numberOffset: value = .known(number)
        case architectureOffset: value = architecture
        default: value = .word(offset: instruction.value, mask: .max)
        }
      case FilterInstruction.Code.and:
        // The number's bits may not be looked at one by one: between two borders they are not all alike.
        guard case .word(let offset, let mask) = value else { throw NotUnderstood() }
        value = .word(offset: offset, mask: mask & instruction.value)
      case FilterInstruction.Code.answer: return .answer(instruction.value)
      case FilterInstruction.Code.jump: at += Int(instruction.value)
      case let code
      where FilterInstruction.Code.comparisons.contains(code) || code == FilterInstruction.Code.jumpIfBits:
        let (yes, no) = (at + Int(instruction.ifTrue), at + Int(instruction.ifFalse))
        switch value {
        case .known(let known):
          if code == FilterInstruction.Code.jumpIfBits { throw NotUnderstood() }
          at = instruction.holds(for: known) ? yes : no
        case .otherArchitecture:
          guard code == FilterInstruction.Code.jumpIfEqual, architectures.contains(instruction.value) else {
            throw NotUnderstood()
          }
          at = no
        case .word(let offset, let mask):
          let jump = FilterInstruction(code: code, value: instruction.value)
          if let holds = answer(to: jump, offset, mask, findings) {
            at = holds ? yes : no
            continue
          }
          func found(_ holds: Bool) -> [Finding] {
            findings + [Finding(offset: offset, mask: mask, jump: jump, holds: holds)]
          }
          let ifTrue = try run(program, at: yes, value, number, architecture, found(true), &budget)
          let ifFalse = try run(program, at: no, value, number, architecture, found(false), &budget)
          if ifTrue == ifFalse { return ifTrue }
          return .test(offset: offset, mask: mask, jump: jump, yes: ifTrue, no: ifFalse)
        }
      default: throw NotUnderstood()
      }
    }
    throw NotUnderstood()
  }

  /// What is known already: libseccomp compares the upper half of an argument anew for each value that it looks for.
  private static func answer(
    to jump: FilterInstruction, _ offset: UInt32, _ mask: UInt32, _ findings: [Finding]
  ) -> Bool? {
    for finding in findings where finding.offset == offset && finding.mask == mask {
      if finding.jump == jump { return finding.holds }
      guard finding.jump.code == FilterInstruction.Code.jumpIfEqual else { continue }
      if finding.holds { return jump.holds(for: finding.jump.value) }
      // What is not 0 is above it.
      if finding.jump.value == 0, jump.code == FilterInstruction.Code.jumpIfAbove, jump.value == 0 { return true }
    }
    return nil
  }

  /// What the kernel makes of two filters' answers: the one that comes first in its order (as signed numbers, without the
  /// data in the lower half), and of two of a kind that of the filter which was installed last.
  private static func stricter(_ first: Verdict, _ last: Verdict) -> Verdict {
    switch (first, last) {
    case (.answer(let one), .answer(let other)):
      let (left, right) = (Int32(bitPattern: one & 0xffff_0000), Int32(bitPattern: other & 0xffff_0000))
      return left < right ? first : last
    case (.test(let offset, let mask, let jump, let yes, let no), _):
      return .test(offset: offset, mask: mask, jump: jump, yes: stricter(yes, last), no: stricter(no, last))
    case (_, .test(let offset, let mask, let jump, let yes, let no)):
      return .test(offset: offset, mask: mask, jump: jump, yes: stricter(first, yes), no: stricter(first, no))
    }
  }

  // MARK: Writing

  /// Finds the number's range by halves.
  private static func search(_ ranges: ArraySlice<(first: UInt32, verdict: Verdict)>) -> [FilterInstruction] {
    guard ranges.count > 1 else { return ranges.first.map { instructions(for: $0.verdict) } ?? [] }
    let middle = ranges.startIndex + ranges.count / 2
    return branch(
      FilterInstruction(code: FilterInstruction.Code.jumpIfAtLeast, value: ranges[middle].first),
      yes: search(ranges[middle...]),
      no: search(ranges[..<middle]))
  }

  private static func instructions(for verdict: Verdict) -> [FilterInstruction] {
    switch verdict {
    case .answer(let answer): return [FilterInstruction(code: FilterInstruction.Code.answer, value: answer)]
    case .test(let offset, let mask, let jump, let yes, let no):
      let load = [FilterInstruction(code: FilterInstruction.Code.load, value: offset)]
      let and = mask == .max ? [] : [FilterInstruction(code: FilterInstruction.Code.and, value: mask)]
      return load + and + branch(jump, yes: instructions(for: yes), no: instructions(for: no))
    }
  }

  private static func branch(
    _ jump: FilterInstruction, yes: [FilterInstruction], no: [FilterInstruction]
  ) -> [FilterInstruction] {
    var jump = jump
    if let distance = UInt8(exactly: no.count) {
      jump.ifTrue = distance
      return [jump] + no + yes
    }
    // A conditional jump does not reach further than 255.
    jump.ifFalse = 1
    return [jump, FilterInstruction(code: FilterInstruction.Code.jump, value: UInt32(no.count))] + no + yes
  }
}
