// The libFuzzer target of what is read from Consul: its answers, and addresses in services. `make fuzz NAME=consul`.

import Codec

@testable import ConsulAPI

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes = Array(UnsafeBufferPointer(start: data, count: size))
  _ = try? JSON.decode([ConsulPair].self, from: bytes)
  for instance in (try? JSON.decode([ConsulInstance].self, from: bytes)) ?? [] {
    _ = (instance.status, ConsulOwner(["node"]).owns(instance.service), ConsulRegistration().matches(instance.service))
  }
  if let json = try? JSON.decode(JSONValue.self, from: bytes) {
    _ = ConsulAgentInfo(json).attributes(cluster: "default")
  }
  _ = ConsulAddress(parsing: String(decoding: bytes, as: UTF8.self), defaultPort: 80).authority
  return 0
}
