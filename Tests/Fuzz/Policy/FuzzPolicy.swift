// The libFuzzer target of ACL policies: their parser, and the decisions of what it accepts. `make fuzz NAME=policy`.

internal import ACL
internal import Model

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let text = String(decoding: UnsafeBufferPointer(start: data, count: size), as: UTF8.self)
  guard let policy = try? Policy(parsing: text) else { return 0 }
  let rights = Rights([("fuzzed", policy)])
  precondition(!rights.allows(.management))
  for rule in policy.rules.prefix(8) {
    for capability in Capability.allCases where capability.scope == rule.scope {
      let isAllowed: Bool = rights.decision(on: capability, name: rule.name, path: rule.path).isAllowed
      let isExact: Bool = !(rule.name + rule.path).utf8.contains(UInt8(ascii: "*"))
      precondition(!(isAllowed && isExact && rule.denies), "\(rule.header) denies, and \(capability) is allowed")
    }
  }
  return 0
}
