import Codec
import TestKit
import Testing

@testable import API
@testable import HTTP

/// What the API decides before it has a body or a token.
@Suite(.timeLimit(.minutes(5))) struct BodyScreenTests {
  private func verdict(
    _ api: API, _ method: HTTPMethod, _ target: String, _ token: String = "", length: Int? = 1 << 20,
    requiresToken: Bool = false
  ) async throws -> String {
    let head = HTTPRequest(method: method, target: try HTTPTarget(parsing: target), headers: ["X-Nomad-Token": token])
    switch await api.screen(head, length: length, requiresToken: requiresToken).verdict {
    case .hold: return "hold"
    case .holdIn: return "queue"
    case .holdWithin: return "budget"
    case .drop: return "drop"
    case .refuse(let response): return "\(response.status.rawValue)"
    }
  }

  @Test func aLargeBodyIsHeldOnlyForACallerWithTheRight() async throws {
    try await SecuredAPI.with { secured in
      let api: API = secured.test.api
      let writer = try await secured.token("writer", #"namespace "default" { policy = "write" }"#).secret
      for length in [1 << 20, nil] {
        for route in API.routes {
          let path: String = route.pattern.map { "/" + ($0.hasPrefix(":") ? "x" : $0) }.joined()
          for method in route.methods {
            for token in ["", "11111111-2222-3333-4444-555555555555"] {
              let found: String = try await verdict(api, method, path, token, length: length)
              #expect(found != "hold" && found != "queue", "\(method) \(path)")
            }
          }
        }
        #expect(try await verdict(api, .put, "/v1/operator/snapshot", writer, length: length) == "403")
        #expect(try await verdict(api, .put, "/v1/operator/snapshot", secured.root, length: length) == "queue")
        #expect(try await verdict(api, .put, "/v1/jobs", writer, length: length) == "queue")
        #expect(try await verdict(api, .put, "/v1/jobs", length: length) == "403")
        #expect(try await verdict(api, .put, "/v1/acl/login", length: length.map { $0 / 4 }) == "budget")
      }
      #expect(try await verdict(api, .put, "/v1/acl/login", length: 1000) == "hold")
      try await secured.policy("anonymous", #"namespace "default" { policy = "write" }"#)
      #expect(try await verdict(api, .put, "/v1/jobs") == "budget")
    }
  }

  @Test func withoutACLsOnlyWhatARouteReadsIsHeld() async throws {
    let test = try await TestAPI()
    #expect(try await verdict(test.api, .put, "/v1/operator/snapshot", length: 2 << 30) == "queue")
    #expect(try await verdict(test.api, .put, "/v1/jobs", length: nil) == "queue")
    #expect(try await verdict(test.api, .put, "/v1/jobs", requiresToken: true) == "401")
    #expect(try await verdict(test.api, .get, "/v1/status/leader", length: 1) == "drop")
    #expect(try await verdict(test.api, .put, "/v1/nothing") == "drop")
    #expect(try await verdict(test.api, .get, "/v1/jobs/statuses", length: 100) == "hold")
    try await test.remove()
  }

  @Test func aRouteThatAsksForNoRightTakesOnlyASmallBody() async throws {
    let open = API.routes.filter { $0.methods.contains(.put) && $0.bodyLimit == Route.openBodyBytes }
    #expect(
      Set(open.map { $0.path.dropFirst(4) }) == [
        "search", "search/fuzzy", "acl/bootstrap", "acl/login", "acl/oidc/auth-url", "acl/oidc/complete-auth",
        "acl/token/onetime", "acl/token/onetime/exchange", "acl/:path*",
      ])
    let test = try await TestAPI()
    let body: String = #"{"Prefix": "a"}"# + String(repeating: " ", count: Route.openBodyBytes - 15)
    for route in open {
      #expect(try await verdict(test.api, .put, route.path, length: Route.openBodyBytes + 1) == "413")
      #expect(try await test.ask(.put, route.path, body + " ").status == 413)
    }
    #expect(try await test.ask(.put, "/v1/search", body).status == 200)
    try await test.remove()
  }

  @Test(arguments: [nil, 0, 500_000]) func aWebSocketsTokenMustComeSoonAndBeShort(padding: Int?) async throws {
    let (near, far) = try HTTPUpgradedSocket.pair()
    let channel = WebSocketExecChannel(
      socket: WebSocket(socket: near, side: .server, maxMessageBytes: 1 << 20),
      handshakeTimeout: padding == nil ? .milliseconds(50) : .seconds(120))
    let caller = Task {
      guard let padding else { return }
      let socket = WebSocket(socket: far, side: .client, maxMessageBytes: 1 << 20)
      try await socket.send(.text(String(repeating: " ", count: padding) + #"{"version":1,"auth_token":"t"}"#))
      if padding > 0 { await socket.close() }
    }
    #expect((try? await channel.receiveHandshake()) == (padding == 0 ? "t" : nil))
    near.close()
    far.close()
    _ = await caller.result
  }

  @Test func onlyTheCallersOwnSeraiHeadersAreKept() {
    var headers: HTTPHeaders = [
      "x-serai-hops": "1", "X-SERAI-New": "1", "X-Serai-Passphrase": "a", "X-Nomad-Token": "t",
    ]
    headers.remove(withPrefix: "X-Serai-", except: ["x-serai-passphrase"])
    #expect(headers.map(\.name) == ["X-Serai-Passphrase", "X-Nomad-Token"])
  }
}
