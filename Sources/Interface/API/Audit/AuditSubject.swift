internal import Codec
internal import HTTP
internal import Model

/// What a request acts on.
struct AuditSubject: Sendable, Equatable {
  /// Empty where the path names the object.
  var name: String = ""
  /// Nil for the namespace that the query or the header names.
  var namespace: String?
}

extension Route {
  /// The same route, whose body says what it acts on. The body is read once, and the handler gets the same value.
  func about<Body: Record>(
    _ type: Body.Type, _ subjects: @escaping @Sendable (Body, APIRequest) throws -> [AuditSubject]
  ) -> Route {
    var route: Route = self
    route.subjectsInBody = { request in try subjects(try request.keptBody(type), request) }
    return route
  }

  /// The same for one object that has no namespace of its own.
  func about<Body: Record>(_ type: Body.Type, name: @escaping @Sendable (Body) -> String) -> Route {
    about(type) { body, _ in [AuditSubject(name: name(body))] }
  }

  /// The same for the job in the body.
  func aboutJob<Body: JobCarrier>(_ type: Body.Type) -> Route {
    about(type) { body, request in
      guard let job = body.job.map({ request.placed($0, body.namespace) }) else { return [] }
      return [AuditSubject(name: job.id, namespace: request.namespace(of: job))]
    }
  }

  /// The same for an object of the request's namespace that an item of the query names.
  func about(queryItem item: String) -> Route {
    var route: Route = self
    route.subjectsInBody = { request in
      [AuditSubject(name: request.query[item] ?? "", namespace: request.singleNamespace)]
    }
    return route
  }

  /// What the request acts on; nothing if its body cannot be read, which the handler refuses.
  /// - Parameter isTrusted: whether the caller is worth the reading of a large body.
  func subjects(of request: inout APIRequest, _ context: APIContext, isTrusted: Bool) async -> [AuditSubject] {
    if let namespace = await right.namespaceOfObject?(request, context) { return [AuditSubject(namespace: namespace)] }
    guard isTrusted || request.http.body.count <= 64 << 10 else { return [] }
    return (try? subjectsInBody?(&request)) ?? []
  }
}
