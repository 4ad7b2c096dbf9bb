import Codec
import Glibc
import HTTP
import Linux
import Model
import TestKit
import Testing
import Transport

@testable import API
@testable import Client
@testable import Server

/// Extreme values in every number of every route and RPC method. Routes, methods and fields come from the tables and the field
/// lists; the names of query parameters and headers from the calls of the accessors that `MechanismTests` demands.
extension NumericFieldTests {
  /// Parameters with these numbers. `choose`, `next_token` and `port` are taken apart by their routes.
  private static func parameters() throws -> (Int64) -> [(name: String, text: String)] {
    let names: Set<String> = try NumericTarget.names(matching: /integer\("([a-z_]+)"/, inLinesWith: "integer(")
      .union(["index", "port"])
    try #require(names.isSuperset(of: ["per_page", "offset", "cas"]))
    return { number in
      names.sorted().map { ($0, "\(number)") } + [("choose", "\(number)%7Ca"), ("next_token", "\(number).a")]
    }
  }

  private static func headers() throws -> (Int64) -> HTTPHeaders {
    let names: Set<String> = try NumericTarget.names(matching: /"(X-Serai-[A-Za-z-]+)"/, inLinesWith: "X-Serai-")
      .union(try NumericTarget.names(matching: /headers\["([A-Za-z-]+)"\], in:/, inLinesWith: "], in:"))
    try #require(names.contains(API.hopsHeader))
    return { number in names.reduce(into: [:]) { $0[$1] = "\(number)" } }
  }

  @Test func everyQueryParameterAndHeaderOnEveryListener() async throws {
    let (parameters, headers) = try (Self.parameters(), Self.headers())
    try await NumericTarget.with { target in
      /// All parameters at once; those that are refused are left out of the next try, so that they hide no other.
      func sweep(_ method: HTTPMethod, _ path: String, _ number: Int64, at listener: (String, HTTPClient)? = nil)
        async throws
      {
        var left = parameters(number)
        // A wait that is not over at once needs an index that has been passed.
        let wait: String = number > 1 << 31 ? "1ns" : "\(min(number, 1))ns"
        while true {
          let query: String = left.map { "&\($0.name)=\($0.text)" }.joined()
          let answer = try await target.ask(
            method, "\(path)?\(NumericTarget.query)&wait=\(wait)\(query)", headers: headers(number), at: listener)
          guard answer.status == .badRequest, let refused = left.firstIndex(where: { answer.text.contains($0.name) })
          else { return }
          left.remove(at: refused)
        }
      }
      let socket: String = target.agent.scratch.folder + "/api.sock"
      try #require(
        symlink("\(target.agent.dataFolder)/alloc/\(target.ids["allocation"] ?? "")/main/secrets/api.sock", socket) == 0
      )
      var configuration = HTTPClientConfiguration()
      configuration.unixSocketPath = socket
      let tasks = ("http://localhost", HTTPClient(configuration: configuration))
      let consul = ("http://127.0.0.1:\(target.consulPort)", target.agent.scratch.http)
      #expect(try await target.ask(.get, "/v1/jobs", at: tasks).status == .ok)
      #expect(try await target.ask(.get, "/v1/catalog/nodes", at: consul).status == .ok)
      for number in NumericTarget.extremes {
        #expect(try await target.ask(.get, "/v1/jobs?index=1&wait=\(number)ns").status == .ok)
      }
      for (method, route) in NumericTarget.routes {
        let path: String = target.path(of: route)
        for number in NumericTarget.extremes {
          try await sweep(method, path, number)
          if path.hasPrefix("/v1/consul/") { try await sweep(method, "/v1/" + path.dropFirst(11), number, at: consul) }
        }
        // The socket goes with its task.
        if route.methods == [.get] { try await sweep(method, path, .max, at: tasks) }
      }
    }
  }

  @Test func everyFieldOfEveryBody() async throws {
    try await NumericTarget.with { target in
      let bodies = try await target.bodies()
      let read: Set<String> = try NumericTarget.names(matching: /[bB]ody\(([A-Za-z]+)\.self/, inLinesWith: "ody(")
      // These two are read to choose a region, and are parts of others.
      let missing = read.subtracting(bodies.map { "\($0.type)" }).subtracting(["NamedAuthMethod", "GivenSelector"])
      #expect(missing.isEmpty, "no route was seen to read \(missing): read the body before anything is looked up")
      let capability: JSONValue = [["AccessMode": "single-node-writer", "AttachmentMode": "file-system"]]
      let samples: [String: JSONObject] = [
        "ACLToken": ["Type": "management"],
        "ACLPolicy": ["Rules": "node { policy = \"read\" }"],
        "ACLRole": ["Policies": [["Name": "target"]]],
        "AuthMethod": ["Type": "JWT", "TokenLocality": "local", "MaxTokenTTL": "1h"],
        "Variable": ["Items": ["a": "b"], "Path": "target"],
        "ScalingRequest": ["Target": ["Group": "a"], "Count": 1],
        "NodeUpdateDrainRequest": ["DrainSpec": ["Deadline": 3_600_000_000_000]],
        "CSIVolumes": [
          "Volumes": [
            ["ID": "target", "PluginID": "target", "ExternalID": "target", "RequestedCapabilities": capability]
          ]
        ],
        "HostVolumeMessage": [
          "Volume": [
            "Name": "target", "PluginID": "mkdir", "NodeID": .string(target.ids["node"] ?? ""),
            "RequestedCapabilities": capability,
          ]
        ],
      ]
      func sweep<Body: Record>(_ type: Body.Type, _ method: HTTPMethod, _ path: String) async throws {
        let sample: Body = try target.sample(of: type, common: ["Job": target.job], own: samples)
        // The job itself has a test of its own.
        let fields: [String] = NumericFields.paths(in: sample).filter { !$0.hasPrefix("/Job/") }
        for query in type == Variable.self ? ["", "?lock-acquire", "?lock-renew"] : [""] {
          for field in fields {
            for number in NumericTarget.extremes {
              try await target.ask(
                method, path + query, bytes: JSON.encode(NumericFields.setting(field, to: number, in: sample)))
            }
          }
        }
      }
      // A node that drains takes no volumes.
      for isDrain in [false, true] {
        for (method, route, type) in bodies where (route.pattern.last == "drain") == isDrain {
          try await sweep(type, method, target.path(of: route))
        }
      }
    }
  }

  /// Each field is validated and scheduled alone. Then the values that leave the job placeable add up and reach the client.
  @Test func everyFieldOfAJob() async throws {
    try await NumericTarget.with { target in
      var sample = try JSON.decode(JobPlanRequest.self, from: JSON.encode(["Job": target.job] as JSONValue))
      sample.job?.taskGroups.removeLast()
      let fields: [String] = NumericFields.paths(in: sample).filter { $0.hasPrefix("/Job/") }
      #expect(fields.count > 100)
      for (round, number) in NumericTarget.extremes.enumerated() {
        let id: String = "round-\(round)"
        sample.job?.id = id
        var combined: JobPlanRequest = sample
        for field in fields {
          let candidate: JobPlanRequest = NumericFields.setting(field, to: number, in: combined)
          let answer = try await target.ask(.put, "/v1/job/\(id)/plan", bytes: JSON.encode(candidate))
          guard answer.status == .ok, case let plan = try answer.json, plan["FailedTGAllocs"]?["a"] == nil,
            plan["Annotations"]?["DesiredTGUpdates"]?["a"]?["Place"]?.intValue ?? 0 > 0
          else { continue }
          combined = candidate
        }
        let registered = try await target.ask(.put, "/v1/jobs", bytes: JSON.encode(combined))
        try #require(registered.status == .ok, "\(number): \(registered)")
        try await until("the client has the job with \(number)") {
          try await target.ask(.get, "/v1/job/\(id)/allocations").json.arrayValue?.first?["TaskStates"]?["main"] != nil
        }
        // As an update of a job that runs, too.
        combined.job?.id = "target"
        try await target.ask(.put, "/v1/jobs", bytes: JSON.encode(combined))
        for path in ["scale", "why", "summary", "versions?diffs=true"] {
          try await target.ask(.get, "/v1/job/\(id)/\(path)")
        }
        try await target.ask(.delete, "/v1/job/\(id)?no_shutdown_delay=true")
      }
    }
  }

  @Test func everyFieldOfEveryRPCMethod() async throws {
    let headers = try Self.headers()
    try await NumericTarget.with { target in
      let endpoint = try RPCEndpoint(
        configuration: .localServer,
        handler: { _ in [] })
      target.agent.scratch.atEnd { await endpoint.close() }
      let connection: RPCConnection = try await endpoint.connect(to: target.agent.rpcAddress)

      // A second node like the agent's own, with an allocation.
      let (id, secret) = (JSONValue.string("\(Identifier.random())"), JSONValue.string("\(Identifier.random())"))
      guard case .object(var node) = try await target.ask(.get, "/v1/node/\(target.ids["node"] ?? "")").json,
        case .object(var job) = target.job
      else { throw Failure("no node") }
      (node["ID"], node["Name"], node["Datacenter"]) = (id, "second", "dc2")
      (job["ID"], job["Name"], job["Datacenters"]) = ("second", "second", ["dc2"])
      var samples: [String: JSONObject] = ["NodeRegisterRequest": ["Node": .object(node)]]
      let common: JSONObject = ["NodeID": id, "SecretID": secret]
      let registration = try target.sample(of: NodeRegisterRequest.self, common: common, own: samples)
      _ = try await connection.call(
        method: ClientRPC.register, body: Binary.encode(registration), timeout: .seconds(60))
      try await target.ask(.put, "/v1/jobs", ["Job": .object(job)])
      let allocation: JSONValue = try await eventually("the second node has an allocation") {
        try await target.ask(.get, "/v1/job/second/allocations").json.arrayValue?.first?["ID"]
      }
      samples["NodeUpdateStatusRequest"] = ["Status": "ready"]
      samples["NodeUpdateAllocationsRequest"] = [
        "Updates": [
          ["ID": allocation, "ClientStatus": "failed", "TaskStates": ["main": ["State": "dead", "Failed": true]]]
        ]
      ]
      (job["ID"], job["Name"]) = ("planned", "planned")

      func sweep<Request: Record>(_ type: Request.Type, _ method: String, isStream: Bool) async throws {
        let sample: Request = try target.sample(of: type, common: common, own: samples)
        if [ClientRPC.register, ClientRPC.updateAllocations, ClientRPC.emitEvents].contains(method) {
          // These store what they get, so their samples must get that far.
          _ = try await connection.call(method: method, body: Binary.encode(sample), timeout: .seconds(60))
        }
        for field in NumericFields.paths(in: sample) {
          for number in NumericTarget.extremes {
            let body: [UInt8] = Binary.encode(NumericFields.setting(field, to: number, in: sample))
            try await target.explained("\(method) \(field) = \(number)") {
              // A call may be refused, or wait for news; the connection must stay.
              if isStream {
                let stream = try await connection.openStream(method: method, body: body, timeout: .milliseconds(50))
                _ = try? await stream.read()
                stream.cancel()
              } else {
                _ = try? await connection.call(method: method, body: body, timeout: .milliseconds(50))
              }
              if let failure = connection.failure { throw failure }
              guard method == ClientRPC.register else { return }
              try await target.ask(.put, "/v1/job/planned/plan", ["Job": .object(job)])
              for path in ["nodes/usage", "metrics"] where number == .max { try await target.ask(.get, "/v1/" + path) }
            }
          }
        }
      }
      for (name, method) in RPCMethod.all.sorted(by: { $0.key < $1.key }).reversed() {
        guard let type = method.request else { continue }
        try await sweep(type, name, isStream: { if case .stream = method.handler { true } else { false } }())
      }
      for (name, method) in ClientMethod.all.sorted(by: { $0.key < $1.key }) {
        guard let type = method.request else { continue }
        try await sweep(type, name, isStream: { if case .stream = method.handler { true } else { false } }())
      }
      // Over RPC the agents' own headers count.
      for number in NumericTarget.extremes {
        for path in ["/v1/jobs", "/v1/jobs?region=other", "/v1/client/stats?node_id=\(id.stringValue ?? "")"] {
          var request = HTTPRequest(method: .get, target: try HTTPTarget(parsing: path), headers: headers(number))
          request.headers["X-Nomad-Token"] = target.token
          _ = try await target.explained("\(path) with \(number)") {
            try await HTTPOverRPC.forward(request, over: connection)
          }
        }
      }
    }
  }
}
