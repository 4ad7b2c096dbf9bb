// The libFuzzer target of what networking reads from others: `make fuzz NAME=cni`. Nothing here touches the host's network.

import Codec
import Net
import Netlink

@testable import CNI
@testable import CNIPlugins

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes = Array(UnsafeBufferPointer(start: data, count: size))
  let text = String(decoding: bytes, as: UTF8.self)
  _ = RuleScript(from: RuleSnapshot(bytes), to: RuleSet()) { _ in true }.text
  precondition(!Rule.quote(text).utf8.contains(UInt8(ascii: "\n")))
  if let network = IPNetwork(text) { precondition(IPNetwork(network.description) == network) }
  _ = (MACAddress(text), DNSSettings(resolverConfiguration: text), NetworkManager.version(inBanner: text))
  guard let config = try? ConfigValue(parsing: bytes, name: "the input") else { return 0 }
  if let result = try? CNIResult(config) {
    _ = result.containerAddresses(preferring: "eth0")
    precondition((try? CNIResult(ConfigValue(result.json(version: .v110)))) == result)
  }
  _ = (try? NetworkList(config), try? AttachmentRecord(id: "a", config).attachment(namespacePath: ""))
  for pool in (try? AddressPool.all(in: config)) ?? [] {
    _ = pool.nextFree(after: pool.ranges.last?.addresses.upperBound) { _ in false }
  }
  if let call = try? Invocation(command: .status, environment: [:], config: config) {
    _ = (try? BridgeConfiguration(call), try? call.validAttachments())
  }
  return 0
}
