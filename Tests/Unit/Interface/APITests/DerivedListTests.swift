import Codec
import HTTP
import Model
import State
import TestKit
import Testing

@testable import Server

extension SecuredAPI {
  /// The whole list, after checking that its pages join to it.
  @discardableResult fileprivate func paged(_ path: String, reverses: Bool = true) async throws -> [JSONValue] {
    let whole = try #require(try await manage(.get, path).json.arrayValue)
    for (size, isReversed) in [(1, false), (3, false), (1, reverses), (3, reverses)] {
      var (seen, token): ([JSONValue], String?) = ([], "")
      while let next = token, seen.count <= whole.count {
        let answer = try await manage(.get, "\(path)&per_page=\(size)&reverse=\(isReversed)&next_token=\(next)")
        let page = try #require(try answer.json.arrayValue)
        token = answer.headers["X-Nomad-NextToken"]
        try #require(token == nil ? page.count <= size : page.count == size, "\(path)")
        seen += page
      }
      #expect(seen == (isReversed ? whole.reversed() : whole), "\(path)")
    }
    return whole
  }

  /// Two instances of `web`, tagged with the namespace, and one of `db`.
  func offerServices(in namespace: String, status: AllocationClientStatus = .running) async throws {
    let key = JobKey(namespace, "web")
    try await until("the job is placed") { !state.allocations(ofJob: key).isEmpty }
    var update = AllocationStatusChange()
    (update.id, update.clientStatus) = (state.allocations(ofJob: key)[0].value.id, status)
    update.services = OfferedServices(
      [("web", "a"), ("web", "b"), ("db", "c")].map { name, port in
        var service = OfferedService()
        (service.name, service.portLabel, service.tags) = (name, port, name == "web" ? [namespace] : [])
        return service
      })
    var payload = AllocationClientUpdates()
    payload.updates = [update]
    _ = try await test.server.core.propose(.allocationClientUpdates(payload))
  }
}

/// Pages of lists that are views of other tables.
@Suite(.timeLimit(.minutes(10))) struct DerivedListTests {
  @Test func servicesArePagedAcrossNamespaces() async throws {
    try await SecuredAPI.with { api in
      let namespaces = ["a", "a-b", "ab", "c"]
      for name in namespaces {
        try await api.manage(.put, "/v1/namespace/\(name)", "{}")
        try await api.manage(.put, "/v1/jobs?namespace=\(name)", job("web"))
        try await api.offerServices(in: name)
      }
      for (path, expected) in [
        ("services?namespace=*", namespaces), ("services?namespace=a", ["a"]), ("services?namespace=none", []),
        ("services?namespace=*&filter=Namespace!=ab", ["a", "a-b", "c"]), ("service/web?namespace=a", ["a", "a"]),
        ("service/web?namespace=*", namespaces.flatMap { [$0, $0] }),
        ("service/web?namespace=*&filter=c+in+Tags", ["c", "c"]),
      ] {
        #expect(try await api.paged("/v1/" + path).map { $0["Namespace"]?.stringValue } == expected, "\(path)")
      }
      #expect(
        try await api.paged("/v1/services?namespace=*&filter=c+in+Tags") == [
          ["Namespace": "c", "Services": [["ServiceName": "web", "Tags": ["c"]]]]
        ])
      #expect(try await api.ask(.get, "/v1/services?namespace=*&filter=Nope==1", as: api.root).status == 400)
      let reader = try await api.token("ab", #"namespace "ab" { policy = "read" }"#).secret
      for path in ["services", "service/db"] {
        #expect(try await api.ask(.get, "/v1/\(path)?namespace=*", as: reader).members("Namespace") == ["ab"])
      }

      let path = "/v1/service/web?namespace=*&per_page=1"
      let token = try #require(try await api.manage(.get, path).headers["X-Nomad-NextToken"])
      try await api.offerServices(in: "a", status: .complete)
      #expect(try await api.manage(.get, path + "&next_token=" + token).members("Namespace") == ["a-b"])
    }
  }

  @Test func scalingPoliciesFollowTheirJobs() async throws {
    try await SecuredAPI.with { api in
      for namespace in ["dev", "prod"] {
        for name in ["a", "b", "c", "d"] {
          let scaled = job(name).replacing(#"{"Name": "g","#, with: #"{"Name": "g", "Scaling": {"Max": 5},"#)
          try await api.manage(.put, "/v1/jobs?namespace=\(namespace)", scaled)
        }
      }
      let path = "/v1/scaling/policies?namespace="
      for (query, count) in [
        ("*", 8), ("dev", 4), ("*&job=a", 2), ("dev&job=a", 1), ("*&type=vertical", 0), ("*&type=horiz", 8),
      ] {
        let ids = try await api.paged(path + query).compactMap { $0["ID"]?.stringValue }
        #expect(ids.count == count && ids == ids.sorted(), "\(query)")
      }
      let one = "/v1/scaling/policy/" + (try await api.manage(.get, path + "dev&job=a").members("ID").joined())
      #expect(try await api.paged(path + "*&prefix=" + one.suffix(36).prefix(8)).count == 1)
      #expect(try await api.manage(.get, one).json["Target"]?["Job"] == "a")
      try await api.manage(.put, "/v1/jobs?namespace=dev", job("a"))
      try await api.manage(.delete, "/v1/job/b?namespace=dev")
      try await api.manage(.delete, "/v1/job/c?namespace=dev&purge=true")
      #expect(try await api.paged(path + "dev").map { $0["Target"]?["Job"] } == ["d"])
      #expect(api.state.scaledJobs.count == 5)
      #expect(try await api.ask(.get, one, as: api.root).status == 404)
    }
  }

  @Test func onlyPluginsInUseAreListed() async throws {
    try await SecuredAPI.with { api in
      for names in [["a", "b", "b1", "b2", "c"], ["a", "b2"]] {
        var registration = NodeRegistration()
        registration.node = api.node
        for name in names {
          var info = CSIInfo()
          (info.pluginID, info.healthy) = (name, true)
          registration.node.csiNodePlugins[name] = info
        }
        _ = try await api.test.server.core.propose(.nodeRegistration(registration))
        for prefix in ["", "b"] {
          let listed = try await api.paged("/v1/plugins?prefix=\(prefix)&filter=NodesHealthy==1")
          #expect(listed.compactMap { $0["ID"]?.stringValue } == names.filter { $0.hasPrefix(prefix) })
        }
        #expect(try await api.paged("/v1/plugins?type=csi").count == names.count)
      }
    }
  }

  @Test func aPageOfTheQueueBeginsAtItsJobWhileOthersLeave() async throws {
    try await SecuredAPI.with { api in
      let constraint = #""Constraints":[{"LTarget":"${attr.kernel.name}","Operand":"=","RTarget":"plan9"}],"#
      let path = "/v1/queue/jobs?namespace=*"
      func waitForQueue(_ count: Int) async throws {
        try await until("the jobs wait") { try await api.manage(.get, path).members("JobID").count == count }
      }
      for name in ["a", "b", "c.1", "d"] {
        try await api.manage(
          .put, "/v1/jobs", job(name).replacing(#""TaskGroups""#, with: constraint + #""TaskGroups""#))
      }
      try await waitForQueue(4)
      try await api.paged(path, reverses: false)
      let token = try #require(try await api.manage(.get, path + "&per_page=2").headers["X-Nomad-NextToken"])
      try await api.manage(.delete, "/v1/job/a")
      try await waitForQueue(3)
      #expect(try await api.manage(.get, path + "&next_token=" + token).members("JobID") == ["c.1", "d"])
      #expect(try await api.manage(.get, path + "&next_token=2").members("JobID") == ["d"])
      #expect(try await api.manage(.get, path + "&prefix=c").members("JobID") == ["c.1"])
      try await api.manage(.delete, "/v1/job/c.1?purge=true")
      try await waitForQueue(2)
      #expect(try await api.manage(.get, path + "&next_token=" + token).members("JobID") == ["d"])
      for query in ["&next_token=x", "&reverse=true"] {
        #expect(try await api.ask(.get, path + query, as: api.root).status == 400)
      }
    }
  }
}
