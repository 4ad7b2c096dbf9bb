import Testing

@testable import Isolation

/// The kernel's side of seccomp(2), as its manual page has it: each filter is run, the strictest answer counts.
struct FilterMachine {
  var programs: [[UInt8]]

  func answer(number: UInt32, architecture: UInt32, arguments: [UInt64]) -> UInt32 {
    var data = [number, architecture, 0, 0]
    for argument in arguments { data += [UInt32(truncatingIfNeeded: argument), UInt32(argument >> 32)] }
    let order: [UInt32] = [0x8000_0000, 0, 0x3_0000, 0x5_0000, 0x7fc0_0000, 0x7ff0_0000, 0x7ffc_0000, 0x7fff_0000]
    func rank(_ answer: UInt32) -> Int { order.firstIndex(of: answer & 0xffff_0000) ?? -1 }
    // The filter that was installed last runs first, and of answers of a kind the first counts.
    return programs.reversed().map { run($0, data) }.reduce(0x7fff_0000) { rank($1) < rank($0) ? $1 : $0 }
  }

  private func run(_ program: [UInt8], _ data: [UInt32]) -> UInt32 {
    var accumulator: UInt32 = 0
    var at = 0
    while true {
      let code = program[at]
      let (yes, no) = (Int(program[at + 2]), Int(program[at + 3]))
      var value: UInt32 = 0
      for byte in program[(at + 4)..<(at + 8)].reversed() { value = value << 8 | UInt32(byte) }
      at += 8
      switch code {
      case 0x20: accumulator = data[Int(value) / 4]
      case 0x54: accumulator &= value
      case 0x06: return value
      case 0x05: at += 8 * Int(value)
      case 0x15: at += 8 * (accumulator == value ? yes : no)
      case 0x25: at += 8 * (accumulator > value ? yes : no)
      case 0x35: at += 8 * (accumulator >= value ? yes : no)
      case 0x45: at += 8 * (accumulator & value != 0 ? yes : no)
      default: fatalError("no instruction of these programs: \(code)")
      }
    }
  }
}

@Suite struct FilterCompactionTests {
  /// What the lists' conditions look at, their neighbours, and what differs in the upper half alone.
  private static let values: [UInt64] = [
    0, 1, 2, 3, 8, 9, 10, 11, 15, 16, 17, 0x5411, 0x5412, 0x541c, 0x5423, 0x5424, 0x20000, 0x20008, 0x2000_0000,
    0x0002_0000, 0x0200_0000, 0x7e02_0000, 0x0100_0011, 0x8000_0000, 0xffff_ffff, 0x1_0000_0000, 0x1_0000_0002,
    0x1_0000_5412, 0xffff_ffff_ffff_ffff,
  ]

  private func compare(
    _ programs: [[UInt8]], _ compact: [[UInt8]], architectures: [UInt32] = [0xc000_003e, 0x4000_0003, 0xc000_00b7, 0],
    thirds: [UInt64] = [0, 1, 0x1_0000_0000]
  ) {
    let (long, short) = (FilterMachine(programs: programs), FilterMachine(programs: compact))
    let numbers =
      Array(0...700 as ClosedRange<UInt32>) + [
        0x3fff_ffff, 0x4000_0000, 0x4000_0010, 0x4000_0208, 0x8000_0000, 0xffff_ffff,
      ]
    for architecture in architectures {
      for number in numbers {
        // The third argument is that of socket(2) which counts; the others take turns.
        for (index, value) in Self.values.enumerated() {
          for third in thirds {
            let next = Self.values[(index + 1) % Self.values.count]
            for arguments in [[value, next, third, 0, 0, 0], [next, value, third, 0, 0, 0]] {
              let expected = long.answer(number: number, architecture: architecture, arguments: arguments)
              let answer = short.answer(number: number, architecture: architecture, arguments: arguments)
              if expected != answer {
                Issue.record("\(number) \(architecture) \(arguments): \(answer) instead of \(expected)")
                return
              }
            }
          }
        }
      }
    }
  }

  @Test func theShortProgramOfTheStandardFilterAnswersAsTheLongOnesDo() throws {
    let programs = try SeccompFilter.ownPrograms()
    let compact = try SeccompFilter.standard().programs
    #expect(compact.count == 1)
    #expect(compact[0].count * 2 < programs.joined().count, "\(compact[0].count) of \(programs.joined().count)")
    compare(programs, compact)
  }

  #if arch(x86_64)
    @Test func theFilterFor32BitProgramsIsShortTooAndGivesOthersNothingMore() throws {
      let compact: [[UInt8]] = try SeccompFilter.standard(allowsForeignABI: true).programs
      #expect(compact.count == 1)
      compare(try SeccompFilter.mixedPrograms(), compact, architectures: [0x4000_0003], thirds: [0])
      compare(try SeccompFilter.standard().programs, compact, architectures: [0xc000_003e, 0], thirds: [1])
    }

    @Test func theHostsProcessesAreGuardedFrom32BitCallsToo() throws {
      let filter: SeccompFilter? = try SeccompFilter.compile(
        .standard, allowsForeignABI: true, capabilities: 0, guardsProcesses: true)
      let machine = FilterMachine(programs: try #require(filter).programs)
      // prlimit64 and sched_setaffinity, of the caller and of another process.
      for number in [340, 241] as [UInt32] {
        let answers: [UInt32] = [0, 77].map {
          machine.answer(number: number, architecture: 0x4000_0003, arguments: [$0, 0, 0, 0, 0, 0])
        }
        #expect(answers == [0x7fff_0000, 0x5_0001])
      }
    }
  #endif

  /// The numbers are those of the kernel's arch/arm/tools/syscall.tbl and asm/unistd.h.
  @Test func programsFor32BitArmAreFilteredAlike() throws {
    let machine = FilterMachine(programs: try SeccompFilter.foreignPrograms(of: .arm64))
    func answer(_ number: UInt32, _ first: UInt64 = 0, architecture: UInt32 = Processor.arm64.foreign) -> UInt32 {
      machine.answer(number: number, architecture: architecture, arguments: [first, 0, 0, 0, 0, 0])
    }
    let allow: UInt32 = 0x7fff_0000
    // read, clone, mmap2, arm_fadvise64_64, connect, arm_sync_file_range, futex_time64, cacheflush, set_tls
    for number in [3, 120, 192, 270, 283, 341, 422, 0xf_0002, 0xf_0005] as [UInt32] {
      #expect(answer(number) == allow, "\(number)")
    }
    // mount, unshare, setns, bpf
    for number in [21, 337, 375, 386] as [UInt32] { #expect(answer(number) == 0x5_0001, "\(number)") }
    // clone with CLONE_NEWUSER; sockets of AF_INET and AF_ALG.
    #expect([answer(120, 0x1000_0000), answer(281, 2), answer(281, 38)] == [0x5_0026, allow, 0x5_0061])
    #expect(answer(21, architecture: Processor.arm64.own) == allow)
    #expect(answer(3, architecture: Processor.amd64.foreign) == 0x8000_0000)
  }

  @Test func whatIsNotUnderstoodStaysAsItIs() {
    #expect(FilterCompaction.compact([[0x20, 0, 0]]) == nil)
    #expect(FilterCompaction.compact([]) == nil)
    // Ends without an answer.
    #expect(FilterCompaction.compact([[0x20, 0, 0, 0, 0, 0, 0, 0]]) == nil)
  }
}
