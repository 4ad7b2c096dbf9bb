import Codec
import HTTP
import Model
import Server
import State
import TestKit
import Testing

@testable import API

@Suite(.timeLimit(.minutes(10))) struct EnforcementTests {
  private let reader = #"namespace "prod" { policy = "read" }"#

  @Test func aRefusalNamesTheCapabilityAndNoSecret() async throws {
    try await SecuredAPI.with { api in
      let token = try await api.token("reader", reader)
      let refusal = try await api.ask(.put, "/v1/job/payroll/dispatch?namespace=prod", as: token.secret)
      #expect(
        refusal.text
          == "Permission denied: token \(token.accessor) lacks the capability dispatch-job in namespace \"prod\"")
      let bearer = try await api.test.ask(
        .get, "/v1/jobs?namespace=prod", headers: ["Authorization": "bearer \(token.secret)"])
      #expect(try bearer.members("ID") == ["payroll"])
      let decision = try await api.manage(
        .get, "/v1/acl/can?capability=read-job&object=prod&accessor=\(token.accessor)"
      ).json
      #expect(
        decision["Allowed"] == true && decision["Rule"] == #"namespace "prod""# && decision["Policies"] == ["reader"])
      #expect(
        try await api.ask(.get, "/v1/acl/can?capability=node:read&accessor=anonymous", as: token.secret).status == 403)
      #expect(try await api.ask(.get, "/v1/acl/can?capability=fly", as: token.secret).status == 400)
    }
  }

  @Test func theAnonymousPolicyIsForRequestsWithoutATokenOnly() async throws {
    try await SecuredAPI.with { api in
      let other = try await api.token("other", everything(in: "dev")).secret
      try await api.policy("anonymous", reader)
      #expect(try await api.test.get("/v1/job/payroll?namespace=prod").status == 200)
      for secret in [other, "nonsense"] {
        #expect(try await api.ask(.get, "/v1/job/payroll?namespace=prod", as: secret).status == 403)
      }
    }
  }

  @Test func aBodyOrAWildcardReachesNoOtherNamespace() async throws {
    try await SecuredAPI.with { api in
      let secret = try await api.token("dev", everything(in: "dev")).secret
      let inJob = job("x").replacing(#""Name": "x""#, with: #""Namespace": "prod""#)
      let inRequest = String(job("x").dropLast()) + #", "Namespace": "prod"}"#
      for body in [inJob, inRequest] {
        for path in ["jobs", "jobs?namespace=*", "job/x", "job/x/plan", "validate/job"] {
          #expect(try await api.ask(.put, "/v1/\(path)", body, as: secret).status == 403, "\(path)")
        }
      }
      #expect(try await api.ask(.put, "/v1/jobs?namespace=dev", inJob, as: secret).status == 200)
      #expect(api.state.job(JobKey("prod", "x")) == nil && api.state.job(JobKey("dev", "x")) != nil)
      let variable = #"{"Namespace": "prod", "Items": {"a": "b"}}"#
      #expect(try await api.ask(.put, "/v1/var/x", variable, as: secret).status == 403)
      let allButDefault =
        everything(in: "*") + "\n" + #"namespace "default" { variables { path "*" { capabilities = ["deny"] } } }"#
      let wide = try await api.token("wide", allButDefault).secret
      #expect(try await api.ask(.put, "/v1/var/x?namespace=*", variable, as: wide).status == 403)
    }
  }

  @Test func aJobNeedsTheRightsToItsHostVolumesAlsoWhenItIsReverted() async throws {
    try await SecuredAPI.with { api in
      let secret = try await api.token("dev", everything(in: "dev") + #" host_volume "data" { policy = "read" }"#)
        .secret
      func mounting(isReadOnly: Bool) -> String {
        job("x").replacing(
          #""Name": "g","#,
          with: #""Name": "g", "Volumes": {"v": {"Type": "host", "Source": "data", "ReadOnly": \#(isReadOnly)}},"#)
      }
      let refusal = try await api.ask(.put, "/v1/jobs?namespace=dev", mounting(isReadOnly: false), as: secret)
      #expect(refusal.text.hasSuffix("host_volume:mount-readwrite on \"data\""))
      try await api.manage(.put, "/v1/jobs?namespace=dev", mounting(isReadOnly: false))
      #expect(try await api.ask(.put, "/v1/jobs?namespace=dev", mounting(isReadOnly: true), as: secret).status == 200)
      #expect(try await api.ask(.put, "/v1/job/x/revert?namespace=dev", #"{"JobID": "x"}"#, as: secret).status == 403)
    }
  }

  @Test func bidirectionalPropagationNeedsTheRightToWriteAndAVolumeThatCanBeWritten() async throws {
    try await SecuredAPI.with { api in
      let mounts = #""VolumeMounts": [{"Volume": "v", "Destination": "/v", "PropagationMode": "bidirectional"}]"#
      func mounting(_ volume: String, group: String = "", task: String = mounts + ",") -> String {
        job("x").replacing(#""Name": "main","#, with: #""Name": "main", \#(task)"#).replacing(
          #""Name": "g","#,
          with: #""Name": "g", \#(group) "Volumes": {"v": {"Type": "host", "Source": "data"\#(volume)}},"#)
      }
      func token(_ policy: String) async throws -> String {
        try await api.token(policy, everything(in: "default") + #" host_volume "data" { policy = "\#(policy)" }"#)
          .secret
      }
      let (reader, writer, readOnly) = (try await token("read"), try await token("write"), #", "ReadOnly": true"#)
      let sidecar = #""Services": [{"Name": "s", "Connect": {"SidecarService": {}, "SidecarTask": {\#(mounts)}}}],"#
      for path in ["/v1/jobs", "/v1/job/x"] {
        for body in [mounting(readOnly), mounting(readOnly, group: sidecar, task: "")] {
          #expect(try await api.ask(.put, path, body, as: reader).status == 403, "\(path)")
        }
        for volume in [readOnly, #", "AccessMode": "single-node-reader-only""#] {
          #expect(try await api.ask(.put, path, mounting(volume), as: writer).text.contains("is read-only"), "\(path)")
        }
        #expect(try await api.ask(.put, path, mounting(""), as: writer).status == 200, "\(path)")
      }
      // As in Nomad, what runs a job without changing what it does needs no right to its volumes.
      for (id, block) in [("a", #""ParameterizedJob": {}"#), ("b", #""Periodic": {"Spec": "0 0 1 1 *"}"#)] {
        let parent = mounting("").replacing(#""x""#, with: #""\#(id)""#).replacing(#""service""#, with: #""batch""#)
          .replacing(#""TaskGroups""#, with: #"\#(block), "TaskGroups""#)
        #expect(try await api.ask(.put, "/v1/jobs", parent, as: writer).status == 200, "\(parent)")
      }
      for (path, body) in [
        ("x/plan", mounting("")), ("x/evaluate", "{}"), ("a/dispatch", "{}"), ("b/periodic/force", "{}"),
        ("x/scale", #"{"Target": {"Group": "g"}, "Count": 2}"#),
      ] {
        let answer = try await api.ask(.put, "/v1/job/" + path, body, as: reader)
        #expect(answer.status == 200 || answer.text.contains("active deployment"), "\(path): \(answer.text)")
      }
      let slave = mounting(readOnly).replacing("bidirectional", with: "host-to-task")
      #expect(try await api.ask(.put, "/v1/jobs", slave, as: reader).status == 200)
      #expect(try await api.ask(.put, "/v1/job/x/revert", #"{"JobID": "x"}"#, as: reader).status == 403)
    }
  }

  @Test func aKnownCallerLosesItsRightsWithTheNextChange() async throws {
    try await SecuredAPI.with { api in
      let token = try await api.token("p", reader)
      func statuses() async throws -> [Int] {
        var all: [Int] = []
        for name in ["prod", "dev", "prod"] {
          all.append(try await api.ask(.get, "/v1/jobs?namespace=\(name)", as: token.secret).status)
        }
        return all
      }
      #expect(try await statuses() == [200, 403, 200])
      try await api.policy("p", everything(in: "dev"))
      try await api.policy("q", reader)
      #expect(try await statuses() == [403, 200, 403])
      try await api.manage(
        .put, "/v1/acl/token", #"{"AccessorID": "\#(token.accessor)", "Type": "client", "Policies": ["q"]}"#)
      #expect(try await statuses() == [200, 403, 200])
      try await api.manage(.delete, "/v1/acl/token/\(token.accessor)")
      #expect(try await statuses() == [403, 403, 403])
    }
  }

  @Test func aWriterLearnsNothingOfAVariableFromAConflictOrALock() async throws {
    try await SecuredAPI.with { api in
      let secret = try await api.token(
        "w", #"namespace "prod" { variables { path "*" { capabilities = ["write"] } } }"#
      ).secret
      let conflict = try await api.ask(
        .put, "/v1/var/payroll?namespace=prod&cas=1", #"{"Items": {"a": "b"}}"#, as: secret)
      let lock = try await api.ask(.put, "/v1/var/payroll?namespace=prod&lock-acquire", "{}", as: secret)
      #expect(conflict.status == 409 && lock.status == 200)
      #expect(!conflict.text.contains("hunter2") && !lock.text.contains("hunter2"))
    }
  }

  @Test func onlyAManagementTokenRegistersWhileRegistrationIsRejected() async throws {
    try await SecuredAPI.with { api in
      let secret = try await api.token("dev", everything(in: "dev")).secret
      try await api.manage(.put, "/v1/operator/scheduler/configuration", #"{"RejectJobRegistration": true}"#)
      #expect(try await api.ask(.put, "/v1/jobs?namespace=dev", job("x"), as: secret).status == 403)
      try await api.manage(.put, "/v1/jobs?namespace=dev", job("x"))
    }
  }

  /// Advisories: CVE-2022-3867, CVE-2025-0937.
  @Test(arguments: ["deleted", "narrowed", "expired"]) func anEventStreamIsFilteredAndEndsWithItsRight(how: String)
    async throws
  {
    try await SecuredAPI.with { api in
      let token = try await api.token("dev", everything(in: "dev"), ttl: how == "expired" ? "4s" : "")
      let response = try await api.open(.get, "/v1/event/stream?namespace=*", as: token.secret)
      // On a machine that stood still for the token's whole life.
      if how == "expired", response.status == .forbidden { return }
      guard case .stream(let produce) = response.body else { throw Failure("\(response.status)") }
      let (pieces, sink) = AsyncStream<String>.makeStream()
      let streaming = Task {
        defer { sink.finish() }
        try await produce(HTTPBodyWriter(forwardingTo: { sink.yield(String(decoding: $0, as: UTF8.self)) }))
      }
      try await api.manage(.put, "/v1/jobs?namespace=dev", job("marker"))
      var text = ""
      for await piece in pieces {
        let isFirst = !text.contains("marker") && piece.contains("marker")
        text += piece
        if isFirst, how == "deleted" { try await api.manage(.delete, "/v1/acl/token/\(token.accessor)") }
        if isFirst, how == "narrowed" { try await api.policy("dev", #"agent { policy = "read" }"#) }
      }
      #expect(how == "expired" || text.contains("marker"))
      #expect(!text.contains("payroll") && !text.contains("ACLToken") && !text.contains(#""Topic":"Node""#))
      await #expect(throws: (any Error).self) { try await streaming.value }
    }
  }

  @Test func metricsNameJobsAndCallersOnlyToThoseWhoMayKnow() async throws {
    try await SecuredAPI.with { api in
      let developer = try await api.token("dev", everything(in: "dev"))
      let watcher = try await api.token("watcher", reader + "\n" + #"agent { policy = "read" }"#)
      try await api.manage(.put, "/v1/jobs?namespace=dev", job("marker"))
      #expect(try await api.ask(.get, "/v1/jobs?namespace=dev", as: developer.secret).status == 200)
      let path = "/v1/metrics?format=prometheus"
      let own = try await api.ask(.get, path, as: developer.secret).text
      #expect(own.contains("marker") && own.contains("nomad_nomad_rpc_job_list "))
      #expect(!own.contains("payroll") && !own.contains("identity="))
      let other = try await api.ask(.get, path, as: watcher.secret).text
      #expect(other.contains("identity=\"token:\(developer.accessor)\""))
    }
  }

  @Test func aBlockingQueryIsAnsweredWithTheRightsOfItsEnd() async throws {
    try await SecuredAPI.with { api in
      let secret = try await api.token("both", everything(in: "dev") + "\n" + reader).secret
      // No job changes at a later index than this before the test goes on.
      let index = api.state.index
      async let list = api.ask(.get, "/v1/jobs?namespace=*&index=\(index + 3)&wait=10m", as: secret)
      async let one = api.ask(.get, "/v1/job/later?namespace=prod&index=\(index + 3)&wait=10m", as: secret)
      for _ in 0..<4 { try await api.policy("other", reader) }
      try await api.policy("both", everything(in: "dev"))
      try await api.manage(.put, "/v1/jobs?namespace=prod", job("later"))
      let (listed, read) = try await (list, one)
      #expect(listed.text == "[]" && read.status == 403, "\(listed.text) \(read.text)")
    }
  }
}
