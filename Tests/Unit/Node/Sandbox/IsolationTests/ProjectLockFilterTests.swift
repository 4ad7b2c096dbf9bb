import Testing

@testable import Isolation

/// The lock's answers in the ABIs that no test task uses.
struct ProjectLockFilterTests {
  @Test(arguments: [ProjectLock.ids, .idsAndFlags]) func everyABIIsRefusedAlike(lock: ProjectLock) throws {
    let x32: UInt32 = 0x4000_0000
    let ioctls: [(processor: Processor, architecture: UInt32, number: UInt32)] = [
      (.amd64, Processor.amd64.own, 16), (.amd64, Processor.amd64.own, x32 | 514),
      (.amd64, Processor.amd64.foreign, 54),
      (.arm64, Processor.arm64.own, 29), (.arm64, Processor.arm64.foreign, 54),
    ]
    for ioctl in ioctls {
      let machine = FilterMachine(programs: [try #require(lock.program(for: ioctl.processor))])
      func refuses(_ number: UInt32, _ request: UInt64) -> Bool {
        let answer = machine.answer(
          number: number, architecture: ioctl.architecture, arguments: [3, request, 0, 0, 0, 0])
        #expect(answer == 0x7fff_0000 || answer == 0x0005_0001)
        return answer != 0x7fff_0000
      }

      #expect(refuses(ioctl.number, 0x401c_5820) && refuses(ioctl.number, 0xabcd_0000_401c_5820))
      #expect(refuses(ioctl.number & x32 | 469, 0))
      for setFlags: UInt64 in [0x4008_6602, 0x4004_6602] {
        #expect(refuses(ioctl.number, setFlags) == (lock == .idsAndFlags))
      }
      // FS_IOC_FSGETXATTR, and another call with the same argument.
      #expect(!refuses(ioctl.number, 0x801c_581f) && !refuses(ioctl.number + 1, 0x401c_5820))
    }
  }
}
