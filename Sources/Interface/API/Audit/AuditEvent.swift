internal import ACL
internal import Codec
internal import HTTP
internal import Model

/// One line of the audit log. It never holds a token's secret, a request's body or a variable's value.
struct AuditEvent {
  enum Stage: String {
    /// A change was authorized and is about to be made.
    case received = "OperationReceived"
    /// The status of the answer is known.
    case complete = "OperationComplete"
  }

  /// The last segments of routes that change something or hand out every secret, although their method is GET.
  private static let actingRoutes: Set<Substring> = ["exec", "action", "port-forward", "gc", "snapshot"]
  private static let longestText: Int = 2048
  private static let mostRefusedSubjects: Int = 16

  let stage: Stage
  let outcome: RequestOutcome
  /// The body of a successful answer.
  var answer: [UInt8] = []
  /// All text that a caller has chosen goes through it.
  private let filter: SecretFilter

  init(_ stage: Stage, _ outcome: RequestOutcome, _ secrets: SecretFilter.Source) {
    (self.stage, self.outcome) = (stage, outcome)
    filter = SecretFilter(outcome, isComplete: stage == .complete, secrets)
  }

  /// Whether the request is meant to change something.
  static func isChange(_ outcome: RequestOutcome) -> Bool {
    guard let last = outcome.route?.split(separator: "/").last else { return outcome.status == .switchingProtocols }

    // The export of a volume freezes tasks and hands out their data. The export of an agent's log is a plain read.
    let exportsVolume: Bool = last == "export" && outcome.route?.hasPrefix("/v1/client/") == true
    return !outcome.isReading || actingRoutes.contains(last) || exportsVolume
  }

  static func isRefusal(_ outcome: RequestOutcome) -> Bool {
    outcome.wasRefused || outcome.status == .forbidden || outcome.status == .unauthorized
  }

  /// The path as the router reads it: with one slash at its start.
  var endpoint: String {
    "/" + String(decoding: outcome.request.target.path.utf8.drop { $0 == UInt8(ascii: "/") }, as: UTF8.self)
  }

  func line(id: Identifier, at time: Timestamp, agent: String) -> String {
    var payload: JSONObject = [
      "id": .string("\(id)"), "stage": .string(stage.rawValue), "type": "audit", "timestamp": .string("\(time)"),
      "version": 1, "auth": auth, "request": request(agent: agent),
    ]
    if stage == .complete { payload["response"] = response }
    let line: JSONObject = ["created_at": .string("\(time)"), "event_type": "audit", "payload": .object(payload)]
    return JSON.text(line)
  }

  private var auth: JSONValue {
    switch outcome.caller?.subject {
    case .token(let stored)?:
      let token: ACLToken = stored.value
      return [
        "accessor_id": .string("\(token.accessorID)"), "name": .string(filter.stored(token.name)),
        "type": .string(token.type),
        "policies": .array(token.policies.map(JSONValue.string)), "roles": .array(token.roles.map { .string($0.name) }),
        "global": .bool(token.global), "create_time": .string("\(token.createTime)"),
      ]
    case .workload(let workload)?:
      return [
        "type": "workload", "namespace": .string(workload.namespace), "job": .string(workload.jobID),
        "group": .string(workload.group), "task": .string(workload.task),
        "allocation_id": .string("\(workload.allocationID)"),
      ]
    case .anonymous?: return ["accessor_id": "anonymous", "type": "anonymous"]
    case .unchecked?, nil:
      return outcome.request.vouch == .operator && outcome.request.bearer.isEmpty ? ["type": "operator"] : .null
    }
  }

  private func request(agent: String) -> JSONValue {
    let http: HTTPRequest = outcome.request
    let asked: String = APIRequest(http: http, parameters: [:]).namespace
    let subjects: [AuditSubject] = outcome.subjects ?? []
    // Only what a stranger can cause is shortened: padding must not push a part of a change out of its line.
    let isWhole: Bool = !Self.isRefusal(outcome) || outcome.caller?.isIdentified == true
    let items: [HTTPQuery.Item] = http.query.filter { item in
      !["token", "secret"].contains { item.name.lowercased().contains($0) }
    }.map { HTTPQuery.Item(name: filter.text($0.name), value: filter.text($0.value)) }
    var request: JSONObject = [
      "id": .string("\(outcome.id)"), "operation": text(http.method.rawValue),
      "endpoint": isWhole ? .string(filter.name(endpoint)) : name(endpoint),
      "namespace": ["id": text(subjects.first?.namespace ?? asked)],
      "request_meta": [
        "remote_address": .string(http.remoteAddress), "user_agent": text(http.headers["User-Agent"] ?? ""),
      ],
      "node_meta": ["name": .string(agent)],
    ]
    let query: String = HTTPQuery(items).encoded
    if !items.isEmpty { request["query"] = isWhole ? .string(query) : Self.shortened(query) }
    if let first = subjects.first?.name, !first.isEmpty { request["object"] = name(first) }
    if subjects.count > 1 {
      request["objects"] = .array(
        subjects.prefix(Self.isRefusal(outcome) ? Self.mostRefusedSubjects : .max).map {
          ["name": name($0.name), "namespace": text($0.namespace ?? asked)]
        })
    }
    if outcome.wasHandedOn { request["forwarded"] = true }
    return .object(request)
  }

  private var response: JSONValue {
    var response: JSONObject = ["status_code": .int(Int64(outcome.status.rawValue))]
    // Other errors may quote the body.
    if Self.isRefusal(outcome), let error = outcome.error { response["error"] = text(error) }
    if outcome.route?.hasPrefix("/v1/acl/") == true,
      let value = try? JSON.decode(JSONValue.self, from: answer),
      let accessor = value["AccessorID"] ?? value["Token"]?["AccessorID"]
    {
      response["accessor_id"] = accessor
    }
    return .object(response)
  }

  private func name(_ name: String) -> JSONValue { Self.shortened(filter.name(name)) }

  private func text(_ text: String) -> JSONValue { Self.shortened(filter.text(text)) }

  private static func shortened(_ text: String) -> JSONValue {
    .string(String(decoding: text.utf8.prefix(longestText), as: UTF8.self))
  }
}
