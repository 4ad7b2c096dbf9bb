// The libFuzzer target of what the GPU plugin parses: CDI specs and the driver's files in /proc. `make fuzz NAME=cdi`.

@testable import NVIDIA

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes = Array(UnsafeBufferPointer(start: data, count: size))
  for isJSON in [true, false] { _ = try? CDISpec(bytes, isJSON: isJSON) }
  let text = String(decoding: bytes, as: UTF8.self)
  _ = DriverProcFiles.major(of: "nvidia-uvm", in: text)
  _ = DriverProcFiles.word(after: ["Device", "Minor:"], in: text)
  _ = (DriverFiles.isDriverLibrary(text), DriverFiles.driverVersion(in: text))
  return 0
}
