// The libFuzzer target of what auto-join reads: `make fuzz NAME=cloud`. Nothing is sent and no program is run.

import AWS
import Cloud

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes = Array(UnsafeBufferPointer(start: data, count: size))
  let text = String(decoding: bytes, as: UTF8.self)
  _ = XMLNode(parsing: bytes)?.descendant("Code")
  _ = AWSProfile.settings(of: "default", in: text)
  _ = try? JoinSource(text, environment: CloudEnvironment(variables: [:]))
  _ = JoinSource.redacted(text)
  return 0
}
