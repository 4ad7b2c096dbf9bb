// The libFuzzer target of what callers send to an exposed path, and of SPIFFE ids:
// `make fuzz NAME=proxy`. A filter's verdict must not
// depend on how the bytes are cut, and what it has let through must pass again.

import ProxyConfig

@testable import Proxy

private func admitted(_ pieces: [[UInt8]], isHTTP2: Bool) -> [UInt8]? {
  guard var filter: any RequestFilter = isHTTP2 ? try? HTTP2Filter(paths: ["/"]) : HTTP1Filter(paths: ["/"]) else {
    preconditionFailure("libnghttp2 is installed")
  }
  return try? pieces.flatMap { try filter.admit($0) }
}

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes: [UInt8] = Array(UnsafeBufferPointer(start: data, count: size))
  _ = SPIFFEID(bytes)?.serverName(of: "a", in: "")
  for isHTTP2 in [false, true] {
    let whole: [UInt8]? = admitted([bytes], isHTTP2: isHTTP2)
    precondition(whole == admitted(bytes.map { [$0] }, isHTTP2: isHTTP2), "the pieces do not matter")
    if let whole { precondition(admitted([whole], isHTTP2: isHTTP2) == whole, "what has passed passes again") }
  }
  return 0
}
