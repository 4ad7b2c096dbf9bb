import BaseEncoding
import Codec
import Digests
import HTTP
import JWT
import Login
import Model
import Synchronization
import TestKit

let now = Timestamp(nanoseconds: 1_800_000_000 * 1_000_000_000)
let seconds: Int64 = 1_800_000_000

func newKey(id: String? = nil) throws -> JWTSigningKey {
  try JWTSigningKey(pem: try JWTSigningKey.generatePEM(for: .es256), algorithm: .es256, id: id)
}

func method(_ type: String, old: AuthMethod? = nil, _ edit: (inout AuthMethodConfig) -> Void) throws -> AuthMethod {
  var method = AuthMethod()
  (method.name, method.type, method.tokenLocality, method.maxTokenTTL) = ("m", type, "local", .minutes(10))
  var config = AuthMethodConfig()
  config.signingAlgorithms = ["ES256"]
  edit(&config)
  method.config = config
  return try method.validated(replacing: old, lifetimes: (.minutes(1), .hours(24)))
}

/// An identity provider on loopback that insists on PKCE.
final class Provider: Sendable {
  struct State {
    var key: JWTSigningKey
    var issuer = ""
    var authorization = HTTPQuery()
    var idTokenChanges = JSONObject()
    var userInfo: JSONObject = ["sub": "alice", "groups": ["ops"], "email": "other"]
    var refusesBasic = false
    var tokenRequests: [HTTPRequest] = []
    var keyFetches = 0
  }

  let box: Locked<State>
  let issuer: String
  private let server: HTTPServer

  static func with(_ body: (Provider) async throws -> Void) async throws {
    let provider = try Provider()
    do { try await body(provider) } catch {
      await provider.server.stop(drain: .zero)
      throw error
    }
    await provider.server.stop(drain: .zero)
  }

  private init() throws {
    let box = Locked(State(key: try newKey(id: "first")))
    self.box = box
    server = try HTTPServer(
      configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)]),
      handler: { request in
        box.withLock { state in (try? Self.answer(request, &state)) ?? .text("", status: .internalServerError) }
      })
    let issuer = "http://\(try server.start()[0])"
    self.issuer = issuer
    box.withLock { $0.issuer = issuer }
  }

  private static func answer(_ request: HTTPRequest, _ state: inout State) throws -> HTTPResponse {
    func json(_ value: JSONObject, _ status: HTTPStatus = .ok) -> HTTPResponse {
      HTTPResponse(status: status, bytes: JSON.encode(value))
    }
    switch request.target.path {
    case "/keys":
      state.keyFetches += 1
      return json(["keys": [.object(state.key.publicKey.jwk)]])
    case "/user":
      return request.headers["Authorization"] == "Bearer access" ? json(state.userInfo) : json([:], .unauthorized)
    case "/token":
      state.tokenRequests.append(request)
      if state.refusesBasic, request.headers["Authorization"] != nil {
        return json(["error": "invalid_client"], .unauthorized)
      }
      let verifier = try request.form["code_verifier"] ?? ""
      let challenge = Base64.text(try Digest.of(Array(verifier.utf8), .sha256), .url, padded: false)
      guard try request.form["code"] == "code", challenge == state.authorization["code_challenge"] else {
        return json(["error": "invalid_grant"], .badRequest)
      }
      var claims: JSONObject = [
        "iss": .string(state.issuer), "aud": "client", "sub": "alice", "email": "a@example.test",
        "exp": .int(seconds + 60),
        "nonce": .string(state.authorization["nonce"] ?? ""),
      ]
      for (name, value) in state.idTokenChanges.members { claims[name] = value == .null ? nil : value }
      return json(["id_token": .string(try state.key.sign(claims)), "access_token": "access"])
    default:
      return json([
        "issuer": .string(state.issuer), "authorization_endpoint": .string(state.issuer + "/authorize?tenant=1"),
        "token_endpoint": .string(state.issuer + "/token"), "jwks_uri": .string(state.issuer + "/keys"),
        "userinfo_endpoint": .string(state.issuer + "/user"),
      ])
    }
  }
}

extension HTTPRequest {
  var form: HTTPQuery { get throws { try HTTPQuery(parsing: String(decoding: body, as: UTF8.self)[...]) } }
}
