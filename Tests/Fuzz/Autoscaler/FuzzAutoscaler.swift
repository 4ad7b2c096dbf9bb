// The libFuzzer target of scaling policies. `make fuzz NAME=autoscaler`. One text is read as a policy file of both syntaxes and as
// an answer of Prometheus, and what was read is decided on.

import Codec

@testable import Autoscaler

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes: [UInt8] = Array(UnsafeBufferPointer(start: data, count: size))
  var settings: AutoscalerSettings = AutoscalerSettings()
  (settings.sources["p"], settings.providers["t"]) = (.prometheus, .exec)
  let query: PrometheusQuery = PrometheusQuery(source: "p", text: "q", window: .minutes(1), offset: .zero)
  let readings: [Reading] = [query.reading(status: 200, body: bytes, at: .zeroValue), .values([1e308]), .values([-1])]
  for name in ["a.hcl", "a.json"] {
    for policy in (try? Policy.policies(inFiles: [(name, bytes)], settings)) ?? [] {
      for reading in readings {
        let decision: Decision = Decision(policy, current: size, readings: policy.checks.map { _ in reading })
        precondition(policy.limits.contains(decision.count))
      }
    }
  }
  return 0
}
