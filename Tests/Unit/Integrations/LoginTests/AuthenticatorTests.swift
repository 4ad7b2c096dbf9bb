import BaseEncoding
import Codec
import Digests
import HTTP
import JWT
import Model
import Synchronization
import TestKit
import Testing

@testable import Login

private func refusal(_ body: () async throws -> Any) async -> String {
  do { return "accepted: \(try await body())" } catch { return "\(error)" }
}

@Suite struct JWTLoginTests {
  @Test func claimsAreCheckedAndTheCauseIsNamed() async throws {
    try await Provider.with { provider in
      let jwt = try method("JWT") { ($0.discoveryURL, $0.boundAudiences) = (provider.issuer + "/", ["serai"]) }
      let key = provider.box.withLock { $0.key }
      let authenticator = Authenticator()
      let cases: [(JSONObject, String)] = [
        ([:], "accepted"), (["exp": .int(seconds - 30)], "accepted"), (["exp": .int(seconds - 100)], "expired"),
        (["aud": "other"], "audience"), (["iss": "other"], "issuer"), (["exp": .null], "none of the claims"),
        (["exp": .null, "iat": .int(seconds - 180)], "accepted"),
        (["exp": .null, "iat": .int(seconds - 300)], "expired"),
        (["exp": .int(seconds + 3600)], "not valid yet"),
        (["exp": .int(seconds + 3600), "iat": .int(seconds)], "accepted"),
      ]
      for (changes, expected) in cases {
        var claims: JSONObject = ["iss": .string(provider.issuer), "aud": "serai", "exp": .int(seconds + 60)]
        for (name, value) in changes.members { claims[name] = value == .null ? nil : value }
        let answer = await refusal { try await authenticator.claims(ofJWT: try key.sign(claims), for: jwt, now: now) }
        #expect(answer.contains(expected), "\(JSON.text(changes)): \(answer)")
      }
      let unsigned = base64URL(Array(#"{"alg":"none"}"#.utf8)) + ".e30."
      #expect(
        await refusal { try await authenticator.claims(ofJWT: unsigned, for: jwt, now: now) }.contains("\"none\""))
      #expect(provider.box.withLock { $0.keyFetches } == 1)
    }
  }

  @Test func aRotatedKeyIsFetchedAndUnknownOnesShareAFetch() async throws {
    try await Provider.with { provider in
      let jwt = try method("JWT") { $0.jwksURL = provider.issuer + "/keys" }
      let authenticator = Authenticator()
      let claims: JSONObject = ["exp": .int(seconds + 60)]
      let old = try provider.box.withLock { try $0.key.sign(claims) }
      _ = try await authenticator.claims(ofJWT: old, for: jwt, now: now)
      let key = try newKey(id: "second")
      provider.box.withLock { $0.key = key }
      _ = try await authenticator.claims(ofJWT: try key.sign(claims), for: jwt, now: now)
      let start = ContinuousClock.now
      await withTaskGroup(of: String.self) { group in
        for _ in 0..<30 {
          group.addTask { await refusal { try await authenticator.claims(ofJWT: old, for: jwt, now: now) } }
        }
        for await answer in group { #expect(answer.contains("no known key")) }
      }
      #expect(provider.box.withLock { $0.keyFetches } <= 4 + (ContinuousClock.now - start).components.seconds)
    }
  }

  @Test func badMethodsAreRefusedAndRedactedSecretsAreKept() async throws {
    let cases: [(String, (inout AuthMethodConfig) -> Void, String)] = [
      ("JWT", { _ in }, "one of JWTValidationPubKeys"), ("OIDC", { _ in }, "OIDCClientID"), ("LDAP", { _ in }, "Type"),
      ("JWT", { $0.publicKeys = ["x"] }, "JWTValidationPubKeys[0]"),
      ("JWT", { $0.jwksURL = "file:///etc/passwd" }, "http"),
      ("JWT", { $0.signingAlgorithms = ["HS256"] }, "HS256"), ("JWT", { $0.jwksCA = "/ca.pem" }, "not a path"),
      ("OIDC", { $0.clientSecret = "redacted" }, "the secret itself"),
    ]
    for (type, edit, cause) in cases { #expect(await refusal { try method(type, edit) }.contains(cause), "\(cause)") }
    let old = try method("OIDC") {
      ($0.discoveryURL, $0.clientID, $0.clientSecret) = ("https://a.test", "c", "hunter2")
    }
    #expect(!JSON.text(old.redacted).contains("hunter2") && !JSON.text(old).contains("StateKey"))
    #expect(try method("OIDC", old: old) { $0 = old.redacted.config ?? $0 }.config?.clientSecret == "hunter2")
  }
}

@Suite struct OIDCLoginTests {
  private func oidc(_ provider: Provider, _ edit: (inout AuthMethodConfig) -> Void = { _ in }) throws -> AuthMethod {
    try method("OIDC") {
      ($0.discoveryURL, $0.clientID, $0.clientSecret, $0.enablesPKCE) = (provider.issuer, "client", "s e:c", true)
      ($0.allowedRedirectURIs, $0.scopes) = (["http://localhost:4649/cb"], ["email"])
      edit(&$0)
    }
  }

  /// Each step has an authenticator of its own, as after a change of leaders.
  private func logIn(
    _ provider: Provider, _ method: AuthMethod, after delay: Nanoseconds = .zero,
    edit: (inout OIDCRequest) -> Void = { _ in }
  ) async throws -> JSONObject {
    var request = OIDCRequest()
    (request.redirectURI, request.clientNonce) = ("http://localhost:4649/cb", "secret-nonce")
    let url = try await Authenticator().authorizationURL(for: request, method, now: now)
    let query = try HTTPQuery(parsing: (url.cut(atFirst: "?")?.after ?? "")[...])
    #expect(query["tenant"] == "1" && query["scope"] == "openid email" && !url.contains("secret-nonce"))
    provider.box.withLock { $0.authorization = query }
    (request.state, request.code) = (query["state"] ?? "", "code")
    edit(&request)
    return try await Authenticator().claims(completing: request, method, now: now + delay) { _ in "by the cluster" }
  }

  @Test func theFlowUsesPKCEAndUserInfo() async throws {
    try await Provider.with { provider in
      let claims = try await logIn(provider, try oidc(provider))
      #expect(claims["groups"] == ["ops"] && claims["email"] == "a@example.test")
      let basic = provider.box.withLock { $0.tokenRequests.last?.headers["Authorization"] }
      #expect(basic == "Basic " + Base64.text("client:s%20e%3Ac".utf8))
      provider.box.withLock { $0.refusesBasic = true }
      #expect(try await logIn(provider, try oidc(provider) { $0.disablesUserInfo = true })["groups"] == nil)
      #expect(try provider.box.withLock { try $0.tokenRequests.last?.form["client_secret"] } == "s e:c")
    }
  }

  @Test func aLoginCannotBeCompletedByAnother() async throws {
    try await Provider.with { provider in
      let method = try oidc(provider)
      let edits: [((inout OIDCRequest) -> Void, String)] = [
        ({ $0.clientNonce = "guess" }, "does not belong"),
        ({ $0.redirectURI = "http://localhost:1/cb" }, "does not belong"),
        ({ $0.state = "A" + $0.state }, "does not belong"), ({ $0.state = "!" }, "does not belong"),
        ({ $0.redirectURI = "http://evil.test/cb" }, "AllowedRedirectURIs"), ({ $0.code = "x" }, "invalid_grant"),
        ({ $0.issuer = "http://evil.test" }, "comes from the issuer"),
      ]
      for (edit, cause) in edits {
        #expect(await refusal { try await logIn(provider, method, edit: edit) }.contains(cause), "\(cause)")
      }
      #expect(await refusal { try await logIn(provider, method, after: .minutes(11)) }.contains("took longer"))
      let changes: [(JSONObject, String)] = [
        (["nonce": "other"], "nonce"), (["aud": "other"], "audience"), (["iss": "other"], "issuer"),
        (["azp": "x"], "azp"),
        (["exp": .null], "exp"), (["sub": "mallory"], "another subject"),
      ]
      for (change, cause) in changes {
        provider.box.withLock { $0.idTokenChanges = change }
        let answer = await refusal { try await logIn(provider, method) }
        #expect(answer.contains(cause) && !answer.hasPrefix("accepted"), "\(answer)")
      }
    }
  }

  @Test(arguments: ["nomad", "private_key", "client_secret"])
  func clientAssertions(source: String) async throws {
    try await Provider.with { provider in
      let pem = try JWTSigningKey.generatePEM(for: .es256)
      var assertion = OIDCClientAssertion()
      assertion.keySource = source
      if source == "private_key" {
        var key = OIDCClientAssertionKey()
        (key.pemKey, key.keyID) = (String(decoding: pem, as: UTF8.self), "k1")
        (assertion.privateKey, assertion.keyAlgorithm) = (key, "ES256")
      }
      _ = try await logIn(provider, try oidc(provider) { $0.clientAssertion = assertion })
      let request = try #require(provider.box.withLock { $0.tokenRequests.last })
      #expect(try request.form["client_secret"] == nil && request.headers["Authorization"] == nil)
      let text = try #require(try request.form["client_assertion"])
      switch source {
      case "nomad": #expect(text == "by the cluster")
      case "private_key":
        var expected = JWTExpectations(now: seconds)
        (expected.issuers, expected.audiences) = (["client"], [provider.issuer])
        let token = try JWTToken(parsing: text)
        _ = try token.verify(keys: [try JWTSigningKey(pem: pem, algorithm: .es256).publicKey], expecting: expected)
        #expect(token.keyID == "k1" && token.unverifiedClaims["aud"] == .string(provider.issuer))
      default:
        let parts = text.split(separator: ".")
        let mac = try Digest.hmac(Array((parts[0] + "." + parts[1]).utf8), key: Array("s e:c".utf8), .sha256)
        #expect(parts[2] == base64URL(mac))
      }
    }
  }
}
