import Testing

@testable import Isolation

/// The lock's answers in every ABI.
struct SetuidLockFilterTests {
  @Test func onlyTheSetIDBitsOfChmodAreRefused() {
    let x32: UInt32 = 0x4000_0000
    let abis: [(processor: Processor, architecture: UInt32, modeArguments: [UInt32: Int])] = [
      (.amd64, Processor.amd64.own, [90: 1, 91: 1, 268: 2, 452: 2, x32 | 90: 1, x32 | 268: 2]),
      (.amd64, Processor.amd64.foreign, [15: 1, 94: 1, 306: 2, 452: 2]),
      (.arm64, Processor.arm64.own, [52: 1, 53: 2, 452: 2]),
      (.arm64, Processor.arm64.foreign, [15: 1, 94: 1, 333: 2, 452: 2]),
    ]
    for abi in abis {
      let machine = FilterMachine(programs: [SetuidLock.program(for: abi.processor, isBrokered: false, openat2Key: nil)]
      )
      func refuses(_ number: UInt32, mode: UInt64, at index: Int) -> Bool {
        var arguments = [UInt64](repeating: .max, count: 6)
        arguments[index] = mode
        return machine.answer(number: number, architecture: abi.architecture, arguments: arguments) != 0x7fff_0000
      }

      for (number, index) in abi.modeArguments {
        #expect(refuses(number, mode: 0o4755, at: index) && !refuses(number, mode: 0o1777, at: index), "\(number)")
        #expect(refuses(number, mode: 0o2644, at: index), "\(number)")
      }
      #expect(!refuses(1, mode: 0o4755, at: 1))
    }
  }

  @Test func theSetgidBitGoesToTheBrokerAndOnNoNewFile() {
    let key: UInt64 = 0x1234_5678_9abc_def0
    let machine = FilterMachine(programs: [SetuidLock.program(for: .amd64, isBrokered: true, openat2Key: key)])
    func answer(_ number: UInt32, _ arguments: UInt64...) -> UInt32 {
      let padding = [UInt64](repeating: 0, count: 6 - arguments.count)
      return machine.answer(number: number, architecture: Processor.amd64.own, arguments: arguments + padding)
    }
    let allowed: UInt32 = 0x7fff_0000
    let notPermitted: UInt32 = 0x5_0001
    let notImplemented: UInt32 = 0x5_0026

    #expect(answer(90, 0, 0o2775) == 0x7fc0_0000)
    #expect(answer(90, 0, 0o6775) == notPermitted)
    // openat, with and without O_CREAT.
    #expect(answer(257, 0, 0, 0o101, 0o2644) == notPermitted)
    #expect(answer(257, 0, 0, 0o101, 0o644) == allowed)
    #expect(answer(257, 0, 0, 0o1, 0o2644) == allowed)
    // openat2.
    #expect(answer(437, 0, 0, 0, 24, key) == allowed)
    #expect(answer(437, 0, 0, 0, 24, key & 0xffff_ffff) == notImplemented)
  }
}
