import Codec
import HTTP
import Log
import Model
import State
import TestKit
import Testing

@testable import API

/// What the audit log says of a request is what its handler did.
@Suite(.timeLimit(.minutes(10))) struct AuditLineTests {
  private func withLog(_ body: (SecuredAPI, _ last: () throws -> JSONValue) async throws -> Void) async throws {
    let lines = Locked<[String]>([])
    let log = try AuditLog(isEnforced: true, filters: [], agent: "test", logger: .silent) { line in
      lines.withLock { $0.append(line) }
    }
    try await SecuredAPI.with(audit: log) { api in
      try await body(api) {
        try JSON.decode(JSONValue.self, from: lines.withLock { $0.last ?? "" })["payload"] ?? .null
      }
    }
    await log.close()
  }

  private func subject(_ line: JSONValue) -> String {
    "\(line["request"]?["object"]?.stringValue ?? "")@\(line["request"]?["namespace"]?["id"]?.stringValue ?? "")"
  }

  @Test func theLineNamesTheObjectAndItsNamespace() async throws {
    try await withLog { api, last in
      let inDev = String(job("x").replacing(#""Name": "x""#, with: #""Namespace": "dev""#).dropLast())
      let volume = #"{"Volume": {"Name": "v", "Namespace": "dev"}}"#
      for (path, body, expected) in [
        ("jobs", inDev + #", "Name": 1}"#, "x@dev"),
        ("jobs", inDev + "}" + String(repeating: " ", count: 9 << 20), "x@dev"),
        ("jobs?namespace=*", inDev + "}", "x@dev"), ("jobs?namespace=prod", inDev + "}", "x@prod"),
        ("namespace", #"{"Name": "new", "Job": {"ID": "decoy", "Namespace": "dev"}}"#, "new@default"),
        ("acl/token", #"{"Name": "ci", "Type": "management", "Job": 1}"#, "ci@default"),
        ("job/x/evaluate?namespace=dev", #"{"Name": "decoy", "Namespace": "prod"}"#, "@dev"),
        ("var/a", #"{"Namespace": "dev", "Items": {"a": "b"}}"#, "@dev"),
        ("volume/host/create?namespace=prod", volume, "v@dev"),
        ("allocation/\(try api.allocation.id)/stop?namespace=none", "", "@" + (try api.allocation.jobKey.namespace)),
      ] {
        _ = try await api.ask(.put, "/v1/\(path)", body, as: api.root)
        #expect(subject(try last()) == expected, "\(path)")
      }
      let two = #"{"Volumes": [{"ID": "a"}, {"ID": "b", "Namespace": "dev"}]}"#
      _ = try await api.ask(.put, "/v1/volume/csi/a", two, as: api.root)
      #expect(try last()["request"]?["objects"]?.arrayValue?.last == ["name": "b", "namespace": "dev"])

      let stranger = try await api.token("other", #"agent { policy = "read" }"#).secret
      #expect(try await api.ask(.put, "/v1/jobs", inDev + "}", as: stranger).status == 403)
      #expect(subject(try last()) == "x@dev")
    }
  }

  @Test func paddingPushesNothingOutOfALine() async throws {
    try await withLog { api, last in
      let (slashes, padding) = (String(repeating: "/", count: 3000), String(repeating: "a", count: 3000))
      try await api.manage(.delete, "\(slashes)v1/job/payroll?pad=\(padding)&namespace=prod&purge=true")
      let request = try last()["request"]
      #expect(request?["endpoint"] == "/v1/job/payroll")
      #expect(request?["query"]?.stringValue?.hasSuffix("purge=true") == true)
    }
  }

  @Test func refusalsBeforeAndAfterTheHandlerHaveLines() async throws {
    try await withLog { api, last in
      let write = HTTPRequest(method: .put, target: try HTTPTarget(parsing: "/v1/kv/a"))
      await api.test.api.context.audit?.recordRefusal(of: write, .text("only reads", status: .methodNotAllowed))
      #expect(try last()["response"] == ["status_code": 405, "error": "only reads"])

      let token = try await api.token("dev", everything(in: "dev"))
      let response = try await api.open(.get, "/v1/event/stream?namespace=dev", as: token.secret)
      try await api.manage(.delete, "/v1/acl/token/\(token.accessor)")
      _ = try? await Answer(response)
      #expect(try last()["request"]?["endpoint"] == "/v1/event/stream" && last()["response"]?["status_code"] == 403)

      let target = try HTTPTarget(parsing: "/v1/client/allocation/x/exec")
      let session = APIRequest(http: HTTPRequest(method: .get, target: target), parameters: [:])
      _ = try? await api.test.api.context.admitAfterHandshake(session, to: .management) {
        throw APIError.denied("late")
      }
      #expect(try last()["response"]?["error"] == "Permission denied: late")
    }
  }

  @Test func aSecretIsInNoLineWhereverItIsGiven() async throws {
    try await withLog { api, last in
      let token = try await api.token("dev", everything(in: "dev"))
      let oneTime = try await api.manage(.put, "/v1/acl/token/onetime").json["OneTimeToken"]?["OneTimeSecretID"]
      let signature = String(repeating: "aB3_-", count: 9)
      let secrets = [api.root, api.root.uppercased(), try #require(oneTime?.stringValue), "eyJh.eyJz.\(signature)"]
      for (secret, caller) in secrets.flatMap({ [($0, ""), ($0, token.secret), ($0, api.root)] }) {
        for (method, target, body) in [
          (HTTPMethod.delete, "/v1/acl/token/\(secret)", ""),
          (.delete, "/v1/acl/token/\(secret.replacing("-", with: "%2d"))", ""),
          (.put, "/v1/acl/login", #"{"AuthMethodName": "\#(secret)"}"#),
          (.put, "/v1/allocation/\(secret)/stop?ott=\(secret)&\(secret)&command=a%3D\(secret)b", ""),
          (.delete, "/v1/job/x?namespace=\(secret)", ""),
        ] {
          _ = try await api.test.ask(method, target, body, headers: ["X-Nomad-Token": caller, "User-Agent": secret])
          let line: String = JSON.text(try last())
          #expect(line.contains("redacted") && !line.contains(secret.suffix(12)), "\(target)")
        }
      }
      // It may be another region's secret. An accessor and other ids stay whole.
      let unknown = "12345678-2222-4333-8444-555555555555"
      for (target, expected) in [
        ("acl/token/\(unknown)", "acl/token/12345678..."), ("job/\(unknown)", nil),
        ("acl/token/\(token.accessor)", nil),
      ] {
        for caller in ["", api.root] {
          _ = try await api.ask(.delete, "/v1/" + target, as: caller)
          #expect(try last()["request"]?["endpoint"]?.stringValue == "/v1/" + (expected ?? target))
        }
      }
    }
  }

  @Test func aClientShortensWhatItCannotTellFromASecret() throws {
    let (id, own) = ("12345678-2222-4333-8444-555555555555", "87654321-2222-4333-8444-555555555555")
    var outcome = RequestOutcome(
      request: HTTPRequest(method: .put, target: try HTTPTarget(parsing: "/v1/x"), headers: ["X-Nomad-Token": own]))
    for (status, name) in [(HTTPStatus.ok, id), (.notFound, "12345678...")] {
      outcome.status = status
      let filter = SecretFilter(outcome, isComplete: true, SecretFilter.Source(enforcesACLs: true))
      #expect(filter.name(id) == name && filter.text("a\(id)b") == "a12345678...b" && filter.name(own) == "<redacted>")
    }
  }

  /// A new route whose path does not name its object says what its body is about, or is listed here.
  @Test func everyChangeNamesItsObject() {
    let unnamed = API.routes.filter { route in
      route.methods.contains(.put) && !route.onlyReads && route.subjectsInBody == nil
        && !route.pattern.contains { $0.hasPrefix(":") }
    }
    let aboutTheCluster = ["operator", "system", "agent", "client"]
    #expect(
      Set(
        unnamed.filter { !aboutTheCluster.contains($0.pattern[1]) }.map {
          $0.pattern.dropFirst().joined(separator: "/")
        })
        == ["acl/bootstrap", "acl/token/onetime", "acl/token/onetime/exchange", "jobs/parse", "nodes/end-hold"])
  }

  @Test func theHostsReportHasNoPasswords() {
    let shown = HostReport.environment(
      [
        "https_proxy=http://me:hunter2@proxy:3128", "ALL_PROXY=me:hunter2@proxy:1080",
        "ftp_proxy=http://me:1/hunter2@p",
        "DATABASE=postgres://me:hunter2@db/a", "JAVA_OPTIONS=-Dhttp.proxyPassword=hunter2", "LANG=C",
      ].joined(separator: "\0"))
    #expect(!JSON.text(shown).contains("hunter2"), "\(JSON.text(shown))")
    #expect(shown["https_proxy"] == "http://<redacted>@proxy:3128" && shown["LANG"] == "C")
  }
}
