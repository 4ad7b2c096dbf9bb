import Testing

@testable import Isolation

/// The lock's answers in every ABI.
struct SetuidLockFilterTests {
  @Test func onlyTheSetuidBitOfChmodIsRefused() {
    let x32: UInt32 = 0x4000_0000
    let abis: [(processor: Processor, architecture: UInt32, modeArguments: [UInt32: Int])] = [
      (.amd64, Processor.amd64.own, [90: 1, 91: 1, 268: 2, 452: 2, x32 | 90: 1, x32 | 268: 2]),
      (.amd64, Processor.amd64.foreign, [15: 1, 94: 1, 306: 2, 452: 2]),
      (.arm64, Processor.arm64.own, [52: 1, 53: 2, 452: 2]),
      (.arm64, Processor.arm64.foreign, [15: 1, 94: 1, 333: 2, 452: 2]),
    ]
    for abi in abis {
      let machine = FilterMachine(programs: [SetuidLock.program(for: abi.processor)])
      func refuses(_ number: UInt32, mode: UInt64, at index: Int) -> Bool {
        var arguments = [UInt64](repeating: .max, count: 6)
        arguments[index] = mode
        return machine.answer(number: number, architecture: abi.architecture, arguments: arguments) != 0x7fff_0000
      }

      for (number, index) in abi.modeArguments {
        #expect(refuses(number, mode: 0o4755, at: index) && !refuses(number, mode: 0o3777, at: index), "\(number)")
      }
      #expect(!refuses(1, mode: 0o4755, at: 1))
    }
  }
}
