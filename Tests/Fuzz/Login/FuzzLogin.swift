// The libFuzzer target of logins. `make fuzz NAME=login`. One JSON text is read as every kind of document, and as the claims that the
// method and the rule in it are applied to.

import Codec
import Model

@testable import Login

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes = Array(UnsafeBufferPointer(start: data, count: size))
  _ = try? Discovery(bytes, of: "a")
  if let request = try? JSON.decode(OIDCRequest.self, from: bytes) {
    _ = RedirectURI.isAllowed(request.redirectURI, by: ["http://localhost:1/a"])
    precondition((try? LoginState(continuing: request, key: Blob([1]), now: 0)) == nil)
  }
  guard let method = try? JSON.decode(AuthMethod.self, from: bytes), let config = method.config,
    let rule = try? JSON.decode(BindingRule.self, from: bytes),
    let claims = try? JSON.decode(JSONObject.self, from: bytes)
  else { return 0 }
  _ = try? method.validated(replacing: nil, lifetimes: (.zero, .hours(1)))
  _ = try? rule.validated(replacing: nil)
  try? config.checkImpliedTimes(of: claims, config.expectations(at: .zeroValue))
  guard let identity = try? Identity(claims: claims, config: config) else { return 0 }
  _ = Bindings([rule], for: identity)
  precondition((try? method.tokenName(for: identity))?.utf8.count ?? 0 <= 256)
  return 0
}
