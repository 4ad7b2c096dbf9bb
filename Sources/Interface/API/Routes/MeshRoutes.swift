internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// Intentions and roots of the mesh that clients without Consul form.
let meshRoutes: [Route] = [
  Route([.get], "/v1/intentions", .server, .readIntentions) { request, context in
    let (state, index) = try await request.readIntentions(context)
    let found = try request.selected(state.intentions.map(\.1.value).byPrecedence) { $0 }
    return try request.json(found, headers: request.indexHeaders(index))
  }.inline { _, state in state.intentions.count }.filtered(),
  Route([.put, .post], "/v1/intentions", .server, .writeIntentions) { request, context in
    let stored = try await context.theServer().mesh.write(
      try request.requiredBody(Intention.self), replaces: try request.flag("replace"))
    return try request.json(stored, headers: request.indexHeaders(stored.modifyIndex))
  }.inline()
    .about(Intention.self, name: \.summary),
  Route([.get], "/v1/intentions/check", .server, .readIntentions) { request, context in
    let (source, destination) = (request.query["source"] ?? "", request.query["destination"] ?? "")
    for (end, name) in [("source", source), ("destination", destination)] {
      if let problem = Intention.problem(with: name, as: end) { throw APIError.badRequest(problem) }
    }
    let (state, index) = try await request.readIntentions(context)
    let decision = IntentionDecision(
      from: source, to: destination, by: state.intentions.map(\.1.value),
      allowsByDefault: try context.theServer().mesh.allowsCallsByDefault)
    return try request.json(decision, headers: request.indexHeaders(index))
  }.inline { _, state in state.intentions.count },
  Route([.get], "/v1/intention/:source/:destination", .server, .readIntentions) { request, context in
    let (state, index) = try await request.readIntentions(context)
    guard let found = state.intention(from: request.parameter("source"), to: request.parameter("destination")) else {
      return request.missing("intention not found", index: index)
    }
    return try request.json(found, headers: request.indexHeaders(index))
  }.inline(),
  Route([.delete], "/v1/intention/:source/:destination", .server, .writeIntentions) { request, context in
    request.empty(
      index: try await context.theServer().mesh.deleteIntention(
        from: request.parameter("source"), to: request.parameter("destination")))
  }.inline(),
  Route([.get], "/v1/mesh/roots", .server, .anyToken) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.meshAuthorities)]) {
      $0.index(of: .meshAuthorities)
    }
    return try request.json(state.meshRoots, headers: request.indexHeaders(index))
  },
]

extension Right {
  fileprivate static let readIntentions: Right = .cluster(.operatorRead, .intentionRead)
  fileprivate static let writeIntentions: Right = .cluster(.operatorWrite, .intentionWrite)
}

extension APIRequest {
  fileprivate func readIntentions(_ context: APIContext) async throws(APIError) -> (StateReader, UInt64) {
    try await read(context, watching: [.table(.intentions)]) { $0.index(of: .intentions) }
  }
}
