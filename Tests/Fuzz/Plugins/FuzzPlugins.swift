// The libFuzzer target of what external plugins send: handshakes, schemas, fingerprints and statistics. `make fuzz NAME=plugins`.

import Codec
import GRPC

@testable import DriverManagement

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes = Array(UnsafeBufferPointer(start: data, count: size))
  _ = try? Handshake.socketPath(in: String(decoding: bytes, as: UTF8.self))
  if let spec = try? Protobuf.decode(Spec.self, from: bytes) {
    for config: JSONObject in [[:], ["a": [["a": 1]]], ["a": "1"]] { _ = try? SpecDecoder.encode(config, by: spec) }
  }
  _ = (try? Protobuf.decode(DriverHealth.self, from: bytes))?.fingerprint(of: "a")
  _ = (try? Protobuf.decode(DeviceGroup.self, from: bytes))?.resource
  _ = (try? Protobuf.decode(DeviceGroupStats.self, from: bytes))?.statistics
  if let usage = try? Protobuf.decode(TaskUsage.self, from: bytes) {
    var counters = UsageCounters(since: 0)
    counters.advance(to: .max, at: usage)
  }
  return 0
}
