internal import ACL
internal import Codec
internal import HTTP

/// What became of a request at one agent, for the audit log.
struct RequestOutcome: Sendable {
  /// The request, with the address of its first sender. Its headers hold the caller's secret.
  let request: HTTPRequest
  /// The pattern of its route, such as `/v1/job/:id*`; nil if it has none.
  var route: String?
  /// Whether it changes nothing.
  var isReading: Bool = true
  /// Ties the audit log's lines about it together.
  var id: Identifier = .none
  /// Who made it; nil if its token is not valid or was not looked at.
  var caller: Caller?
  /// What it acts on; nil until that has been looked for.
  var subjects: [AuditSubject]?
  /// Whether it was refused, whatever its status.
  var wasRefused: Bool = false
  /// The status of the answer.
  var status: HTTPStatus = .ok
  /// Why it failed here.
  var error: String?
  /// Whether that was not the fault of the request.
  var isServerError: Bool = false
  /// Whether it went on to another agent, which decided and reports it too.
  var wasHandedOn: Bool = false
}

extension RequestOutcome {
  /// That of a stream or a WebSocket whose answer has begun.
  init(session: APIRequest) {
    self.init(request: session.http)
    (id, subjects, caller, status) = (session.audited.id, session.audited.subjects, session.caller, .switchingProtocols)
  }

  /// Whether the audit log gets a line when it ends.
  var isAudited: Bool { AuditEvent.isChange(self) || AuditEvent.isRefusal(self) }
}
