// The libFuzzer target of what is read from a task that fails: the beginning of its program, and its socket tables.
// `make fuzz NAME=diagnosis`.

@testable import Drivers
@testable import Services

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes: [UInt8] = .init(UnsafeBufferPointer(start: data, count: size))

  switch ProgramFormat(head: bytes) {
  case .elf(_, let path?), .script(let path, _):
    precondition(!path.utf8.contains(0) && path.unicodeScalars.count <= 256, "a path is short and has no NUL")
  case .elf, .other: break
  }

  for transport in Listener.Transport.allCases {
    for (listener, _) in Listener.parse(bytes, transport) {
      precondition((0...65535).contains(listener.port), "a port has 16 bits")
      _ = listener.description
    }
  }
  return 0
}
