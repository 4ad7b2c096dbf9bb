import ACL
import Codec
import HTTP
import Model
import State
import Testing

@testable import API

/// Walks the table of routes.
@Suite(.timeLimit(.minutes(10))) struct RouteRightsTests {
  /// The routes that look at no token. A new one must be added here on purpose.
  private static let publicRoutes: Set<String> = [
    "v1/agent/health", "v1/status/leader", "v1/status/peers", "v1/regions", "v1/acl/bootstrap",
    "v1/acl/token/onetime/exchange", "v1/acl/:path*", "v1/status/indexes", "v1/acl/auth-methods", "v1/acl/login",
    "v1/acl/oidc/auth-url", "v1/acl/oidc/complete-auth", ".well-known/jwks.json", ".well-known/openid-configuration",
  ]
  /// The routes that answer a caller without rights, and show it nothing of others.
  private static let filteredRoutes: Set<String> = [
    "v1/consul/catalog/services", "v1/consul/catalog/service/:name", "v1/consul/catalog/datacenters",
    "v1/consul/health/service/:name", "v1/consul/health/checks/:name", "v1/consul/health/state/:state",
    "v1/consul/agent/self",
    "v1/metrics", "v1/namespaces", "v1/node/pools", "v1/acl/policies", "v1/acl/roles", "v1/acl/token/self",
    "v1/acl/can", "v1/scaling/status", "v1/quotas", "v1/quota-usages",
    "v1/search", "v1/vars", "v1/acl/token/self/rights", "v1/search/fuzzy",
  ]
  /// The routes that every valid token may use.
  private static let ownRoutes: Set<String> = ["v1/acl/policy/self", "v1/acl/token/onetime", "v1/mesh/roots"]

  private struct Call {
    let route: Route
    let method: HTTPMethod
    let target: String
    let body: String
    /// Whether the path names its object by an id, so that the namespace of the query means nothing.
    let isByID: Bool
    var pattern: String { route.pattern.joined(separator: "/") }
  }

  /// A request for each route and method, about the objects in `prod`.
  private func calls(_ api: SecuredAPI, namespace: String) throws -> [Call] {
    let allocation = try api.allocation
    try #require(api.state.deployment(allocation.deploymentID) != nil)
    let ids = [
      "allocation": allocation.id, "client": allocation.id, "evaluation": allocation.evalID,
      "deployment": allocation.deploymentID,
    ]
    return API.routes.filter { !$0.right.isPublic }.flatMap { route in
      // A device belongs to a node, and so to no namespace.
      let id = route.pattern.contains(":id") && !route.pattern.contains("device") ? ids[route.pattern[1]] : nil
      let name = id?.description ?? ["node": "\(api.node.id)", "namespace": "prod"][route.pattern[1]] ?? "payroll"
      let path = route.pattern.map { $0.hasPrefix(":") ? name : $0 }.joined(separator: "/")
      // One body that every route can read.
      let more =
        #","Context":"all","Text":"pay","Jobs":[{"ID":"payroll","Namespace":"prod"}],"#
        + #""Volume":{"Namespace":"prod"},"Volumes":[{"ID":"v","Namespace":"prod"}],"#
      let body = String(job("payroll").dropLast()) + more + #""Namespace":"\#(namespace)"}"#
      return route.methods.map {
        Call(
          route: route, method: $0,
          target: "/\(path)?namespace=\(namespace)&allocID=\(allocation.id)&capability=read-job",
          body: $0 == .get ? "" : body, isByID: id != nil || route.pattern.last == "action")
      }
    }
  }

  @Test func onlyTheListedRoutesArePublic() {
    #expect(Set(API.routes.filter(\.right.isPublic).map { $0.pattern.joined(separator: "/") }) == Self.publicRoutes)
  }

  /// Advisories: CVE-2022-24685.
  @Test(arguments: [true, false]) func noRouteServesACallerWithoutItsRight(hasACLBlock: Bool) async throws {
    try await SecuredAPI.with(hasACLBlock: hasACLBlock) { api in
      let expired = try await api.manage(.put, "/v1/acl/token", #"{"Type": "management", "ExpirationTTL": 1}"#)
      let invalid = [
        "expired": try #require(try expired.json["SecretID"]?.stringValue), "node": "\(api.node.secretID)",
        "accessor": try #require(try await api.manage(.get, "/v1/acl/token/self").json["AccessorID"]?.stringValue),
        "all zeros": "00000000-0000-0000-0000-000000000000", "not signed": "e30.e30.",
      ]
      let stranger = try await api.token("dev", everything(in: "dev")).secret
      let calls = try calls(api, namespace: "prod")
      #expect(calls.count > 200)
      for call in calls {
        let what = "\(call.method) \(call.pattern)"
        for (caller, secret) in invalid {
          #expect(
            try await api.open(call.method, call.target, call.body, as: secret).status == .forbidden,
            "\(what), \(caller)")
        }
        for secret in ["", stranger] {
          let response = try await api.open(call.method, call.target, call.body, as: secret)
          if response.status == .forbidden {
            #expect(try await Answer(response).text.hasPrefix("Permission denied: "), "\(what)")
            continue
          }
          let isOwn = secret == stranger && Self.ownRoutes.contains(call.pattern)
          let isFiltered = Self.filteredRoutes.contains(call.pattern) && (call.method == .get || call.route.onlyReads)
          // These tell a caller who could read such an object elsewhere that there is none.
          let isElsewhere = secret == stranger && (response.status == .notFound && Self.isLookedUp(call))
          #expect(
            isOwn || isFiltered || isElsewhere, "\(what): \(response.status) for \(secret.isEmpty ? "nobody" : "dev")")
          if case .bytes = response.body {
            #expect(try await !Answer(response).text.contains("payroll") || isElsewhere, "\(what)")
          }
        }
      }
    }
  }

  /// A local user and a stranger are alike here: nobody vouches for them. `ClosedAPITests` shows who is vouched for.
  @Test func withoutAnACLBlockOnlyAnOperatorNeedsNoToken() async throws {
    try await SecuredAPI.with(hasACLBlock: false) { api in
      let calls = try calls(api, namespace: "prod")
      let identity = try await api.identity()
      for call in calls {
        let what = "\(call.method) \(call.pattern)"
        let isFiltered = Self.filteredRoutes.contains(call.pattern) && (call.method == .get || call.route.onlyReads)
        for vouch in [Vouch.nobody, .certificate] where !isFiltered {
          let refusal = try await Answer(try await api.open(call.method, call.target, call.body, as: "", vouch: vouch))
          #expect(refusal.status == 403 && refusal.text.contains("serai acl token create"), "\(what): \(refusal.text)")
        }

        // A bearer decides, whoever sends it.
        let ofTask = try await api.open(call.method, call.target, call.body, as: identity, vouch: .operator)
        let isReading = call.method == .get || call.route.onlyReads
        #expect(ofTask.status == .forbidden || isReading || Self.ownRoutes.contains(call.pattern), "\(what), a task")
        if case .bytes = ofTask.body { #expect(try await !Answer(ofTask).text.contains("hunter2"), "\(what), a task") }
      }

      // Only the admission: the handlers would stop the job and purge the node.
      for call in calls {
        var http = HTTPRequest(method: call.method, target: try HTTPTarget(parsing: call.target))
        http.vouch = .operator
        var request = APIRequest(http: http, parameters: [:])
        try await api.test.api.context.admit(&request, to: call.route.right)
        #expect(request.caller.rights.isManagement, "\(call.method) \(call.pattern), an operator")
      }
      #expect(try await api.test.ask(.get, "/v1/var/payroll?namespace=prod", vouch: .operator).text.contains("hunter2"))
    }
  }

  @Test(arguments: [true, false]) func aListIsEmptyForWantOfATokenOnlyWithAnACLBlock(hasACLBlock: Bool) async throws {
    try await SecuredAPI.with(hasACLBlock: hasACLBlock) { api in
      let lists = try calls(api, namespace: "*").filter(\.route.right.mayBeEmpty)
      #expect(Set(lists.map(\.pattern)).isSuperset(of: ["v1/vars", "v1/services", "v1/namespaces", "v1/search"]))

      func refusedLists(as secret: String) async throws -> Int {
        var count = 0
        for call in lists where try await api.open(call.method, call.target, call.body, as: secret).status == .forbidden
        {
          count += 1
        }
        return count
      }
      #expect(try await refusedLists(as: "") == (hasACLBlock ? 0 : lists.count))
      #expect(try await refusedLists(as: try await api.token("dev", everything(in: "dev")).secret) == 0)

      try await api.policy("anonymous", everything(in: "dev"))
      #expect(try await refusedLists(as: "") == 0)
    }
  }

  /// Routes whose object's namespace is looked up, and of whose kind the test has no object.
  private static func isLookedUp(_ call: Call) -> Bool { call.pattern == "v1/scaling/policy/:id" }

  @Test func theNamespaceThatCountsIsTheObjectsOwn() async throws {
    try await SecuredAPI.with { api in
      let stranger = try await api.token("dev", everything(in: "dev")).secret
      let owner = try await api.token("prod", everything(in: "prod")).secret
      let calls = try calls(api, namespace: "dev").filter(\.isByID)
      #expect(calls.count > 30)
      for call in calls {
        let refused = try await api.open(call.method, call.target, call.body, as: stranger)
        #expect(refused.status == .forbidden, "\(call.method) \(call.pattern)")
        let served = try await api.open(call.method, call.target, call.body, as: owner)
        #expect(served.status != .forbidden, "\(call.method) \(call.pattern)")
      }
    }
  }

  @Test func aListOfAllNamespacesShowsOnlyThoseOfTheCaller() async throws {
    try await SecuredAPI.with { api in
      let cluster = "\n" + #"node { policy = "read" } node_pool "*" { policy = "read" }"#
      let stranger = try await api.token("dev", everything(in: "dev") + cluster).secret
      let owner = try await api.token("prod", everything(in: "prod") + cluster).secret
      let allocation = try api.allocation
      let marks = ["payroll", "\(allocation.id)", "\(allocation.evalID)", "\(allocation.deploymentID)"]
      var shown = 0
      for call in try calls(api, namespace: "*") where call.method == .get || call.route.onlyReads {
        func shows(to secret: String) async throws -> Bool {
          let response = try await api.open(call.method, call.target, call.body, as: secret)
          guard response.status == .ok, case .bytes(let bytes) = response.body else { return false }
          return marks.contains { String(decoding: bytes, as: UTF8.self).contains($0) }
        }
        #expect(try await !shows(to: stranger), "\(call.pattern)")
        if try await shows(to: owner) { shown += 1 }
      }
      #expect(shown >= 14)
    }
  }
}
