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

@Suite struct ForeignABIFilterTests {
  /// libseccomp 2.5.4 has no name for mseal(2), number 462 in every ABI.
  @Test(arguments: [false, true]) func aProfileMayNameNewerCalls(allowsForeignABI: Bool) throws {
    func answer(_ action: String, otherwise: String, _ architecture: UInt32, call: UInt32 = 462) throws -> UInt32 {
      let text: String = """
        {"defaultAction": "SCMP_ACT_\(otherwise)", "syscalls": [
          {"names": ["reboot", "mseal", "unheard_of"], "action": "SCMP_ACT_\(action)", "includes": {"arches": []}}]}
        """
      let filter = try SeccompProfile(json: text).compiled(allowsForeignABI: allowsForeignABI)
      return FilterMachine(programs: filter.programs)
        .answer(number: call, architecture: architecture, arguments: [0, 0, 0, 0, 0, 0])
    }
    let allowed: UInt32 = 0x7fff_0000
    let refused: UInt32 = 0x5_0001
    #expect(try answer("ALLOW", otherwise: "ERRNO", Processor.host.own) == allowed)
    for architecture in [Processor.host.own] + (allowsForeignABI ? [Processor.host.foreign] : []) {
      #expect(try answer("ERRNO", otherwise: "ALLOW", architecture) == refused)
      #expect(try answer("ERRNO", otherwise: "ALLOW", architecture, call: 3) == allowed)
    }
  }

  #if arch(x86_64)
    @Test func allowing32BitProgramsGivesOthersNothingMore() throws {
      let strict = FilterMachine(programs: try SeccompFilter.standard().programs)
      let mixed = FilterMachine(programs: try SeccompFilter.standard(allowsForeignABI: true).programs)
      let x32Numbers: [UInt32] = [0x4000_0000, 0x4000_0010, 0x4000_0208]
      // Harmless, AF_NETLINK, TIOCSTI and CLONE_NEWUSER.
      let values: [UInt64] = [0, 16, 0x5412, 0x1000_0000]

      for architecture in [Processor.amd64.own, 0] {
        for number in Array(0...500) + x32Numbers {
          for value in values {
            let answers: [UInt32] = [strict, mixed].map {
              $0.answer(number: number, architecture: architecture, arguments: [value, value, value, 0, 0, 0])
            }
            try #require(answers[0] == answers[1], "call \(number) of \(architecture) with \(value)")
          }
        }
      }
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
}
