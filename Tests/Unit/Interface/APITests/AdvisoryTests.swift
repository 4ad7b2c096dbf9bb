import Codec
import HTTP
import Model
import State
import TestKit
import Testing

@testable import API
@testable import Server

/// Faults that Nomad's advisories describe, tried on this API. `Tests/advisories.md` lists them all.
@Suite(.timeLimit(.minutes(10))) struct AdvisoryTests {
  @Test("CVE-2023-1299, CVE-2022-3866, CVE-2025-4922, CVE-2024-12678") func anIdentityHasOnlyItsOwnRights() async throws
  {
    try await SecuredAPI.with { api in
      for name in ["payroll", "payroll2"] {
        try await api.manage(.put, "/v1/var/nomad/jobs/\(name)?namespace=prod", #"{"Items": {"a": "b"}}"#)
      }
      let jwt = try await api.identity()
      #expect(try await api.ask(.get, "/v1/vars?namespace=prod", as: jwt).members("Path") == ["nomad/jobs/payroll"])
      for path in ["acl/tokens", "nodes", "var/payroll?namespace=prod"] {
        #expect(try await api.ask(.get, "/v1/\(path)", as: jwt).status == 403, "\(path)")
      }
      var list = NodeVariablesRequest()
      (list.nodeID, list.secretID, list.namespace, list.isPrefix) = (api.node.id, api.node.secretID, "prod", true)
      let withoutTask = try? await api.test.server.nodeQueries.variables(list)
      #expect(withoutTask == nil)

      let allocation = try api.allocation
      var reader = VariableReader()
      reader.namespace = "prod"
      reader.jobID = "payroll"
      reader.group = allocation.groupName
      reader.task = try #require(allocation.group?.tasks.first).name
      list.reader = reader
      #expect(try await api.test.server.nodeQueries.variables(list).list.map(\.path) == ["nomad/jobs/payroll"])

      for (job, status) in [("pay", 403), ("payroll2", 403), ("payroll", 200), ("other", 403)] {
        let policy: JSONValue = [
          "Name": "p", "Rules": .string(everything(in: "prod")),
          "JobACL": ["Namespace": "prod", "JobID": .string(job)],
        ]
        try await api.manage(.put, "/v1/acl/policy/p", JSON.text(policy))
        #expect(try await api.ask(.get, "/v1/var/payroll?namespace=prod", as: jwt).status == status, "\(job)")
      }
      for path in ["allocation/\(try api.allocation.id)", "node/\(api.node.id)/allocations"] {
        #expect(try await !api.manage(.get, "/v1/\(path)").text.contains(jwt.prefix(20)))
      }
    }
  }

  @Test("CVE-2023-3072") func aRuleWithoutALabelIsAboutTheDefaultNamespaceAtMost() async throws {
    try await SecuredAPI.with { api in
      let rules = "namespace \"dev\" { policy = \"read\" }\nnamespace { policy = \"write\" }"
      let body = JSON.text(["Name": "p", "Rules": .string(rules)] as JSONValue)
      if try await api.ask(.put, "/v1/acl/policy/p", body, as: api.root).status == 400 { return }
      let secret = try await api.token("p", rules).secret
      for namespace in ["dev", "prod"] {
        #expect(try await api.ask(.put, "/v1/jobs?namespace=\(namespace)", job("x"), as: secret).status == 403)
      }
    }
  }

  @Test("CVE-2023-3300") func aSearchFindsOnlyWhatItsCallerMayList() async throws {
    try await SecuredAPI.with { api in
      try await api.manage(.put, "/v1/var/paycheck?namespace=prod", #"{"Items": {"a": "b"}}"#)
      let secret = try await api.token("r", #"namespace "prod" { policy = "read" }"#).secret
      for (path, key) in [("search", "Prefix"), ("search/fuzzy", "Text")] {
        func found(_ context: String, as secret: String) async throws -> Answer {
          try await api.ask(
            .put, "/v1/\(path)?namespace=prod", #"{"\#(key)": "pay", "Context": "\#(context)"}"#, as: secret)
        }
        #expect(try await found("vars", as: api.root).text.contains("paycheck"))
        let all = try await found("all", as: secret).text
        #expect(all.contains("payroll") && !all.contains("paycheck"), "\(all)")
        #expect(try await !found("vars", as: secret).text.contains("paycheck"))
        #expect(try await found("plugins", as: secret).status == 403)
      }
    }
  }

  @Test("CVE-2024-10975") func aVolumeIsWrittenOnlyWithTheRightInItsOwnNamespace() async throws {
    try await SecuredAPI.with { api in
      let secret = try await api.token("dev", everything(in: "dev") + #" plugin { policy = "read" }"#).secret
      for namespace in ["prod", "dev"] {
        let csi = #"{"Volumes": [{"ID": "a"}, {"ID": "b", "Namespace": "\#(namespace)"}]}"#
        let host = #"{"Volume": {"Name": "a", "Namespace": "\#(namespace)"}}"#
        for (path, body) in [("csi/a", csi), ("csi/a/create", csi), ("host/create", host), ("host/register", host)] {
          let status = try await api.ask(.put, "/v1/volume/\(path)?namespace=dev", body, as: secret).status
          #expect((status == 403) == (namespace == "prod"), "\(path)")
        }
      }
    }
  }

  @Test("CVE-2025-1296") func anAuthMethodsSecretIsNotShown() async throws {
    try await SecuredAPI.with { api in
      var method = AuthMethod()
      (method.name, method.config) = ("sso", .init())
      method.config?.clientSecret = "hunter3"
      _ = try await api.test.server.acl.upsertAuthMethod(method, replacing: nil)
      for path in ["auth-methods", "auth-method/sso"] {
        let text = try await api.manage(.get, "/v1/acl/\(path)").text
        #expect(text.contains("sso") && !text.contains("hunter3"))
      }
      let response = try await api.open(.get, "/v1/event/stream?index=1", as: api.root)
      guard case .stream(let produce) = response.body else { throw Failure("\(response.status)") }
      let seen = Locked("")
      try? await produce(
        HTTPBodyWriter(forwardingTo: { bytes in
          seen.withLock { $0 += String(decoding: bytes, as: UTF8.self) }
          if seen.withLock({ $0.contains(#""sso""#) }) { throw Failure("enough") }
        }))
      #expect(seen.withLock { $0.contains("sso") && !$0.contains("hunter3") })
    }
  }

  @Test("CVE-2022-24684") func aSpreadThatComesAndGoesEndsNoServer() async throws {
    try await SecuredAPI.with { api in
      let spread = #""Spreads": [{"Attribute": "${meta.none}", "Weight": 50, "SpreadTarget": [{"Value": "a"}]}],"#
      for (count, block) in [(3, spread), (2, ""), (1, spread), (0, spread)] {
        let body = job("s").replacing(#""Name": "g","#, with: #""Name": "g", "Count": \#(count), \#(block)"#)
          .replacing("/bin/true", with: "/bin/\(count)")
        let id = try await api.manage(.put, "/v1/jobs", body).json["EvalID"]?.stringValue ?? ""
        try await until("the job is evaluated") {
          try await api.manage(.get, "/v1/evaluation/\(id)").json["Status"] != "pending"
        }
      }
    }
  }

  @Test("Nomad 1.11.0") func noTaskIsCalledAlloc() async throws {
    try await SecuredAPI.with { api in
      let answer = try await api.ask(.put, "/v1/jobs", job("x").replacing("main", with: "alloc"), as: api.root)
      #expect(answer.status == 400 && answer.text.contains("shared directory"))
    }
  }

  @Test("Nomad 2.0.4") func aClaimIsDeletedOnlyInItsOwnNamespace() async throws {
    try await SecuredAPI.with { api in
      let secret = try await api.token("dev", everything(in: "dev")).secret
      let path = "/v1/volumes/claim/\(api.node.id)"
      #expect(try await api.ask(.delete, path + "?namespace=prod", as: secret).status == 403)
      #expect(try await api.ask(.delete, path + "?namespace=dev", as: secret).status == 404)
    }
  }
}
