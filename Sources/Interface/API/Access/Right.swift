internal import ACL
internal import Client
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// What a caller needs for a route. Where several capabilities are named, any one of them is enough.
struct Right: Sendable {
  /// Looks at the object of a request and throws if the caller may not touch it.
  typealias Check = @Sendable (inout APIRequest, APIContext) async throws -> Void

  enum Kind: Sendable {
    case `public`, anyone, anyToken, cluster, namespace, listing
    case checked(Check)
  }

  let kind: Kind
  let capabilities: [Capability]
  /// Whether a caller who may see nothing gets an empty list instead of a refusal.
  var mayBeEmpty: Bool = false
  /// Finds the namespace of an object that the request names by its id.
  var namespaceOfObject: (@Sendable (APIRequest, APIContext) async -> String?)?

  /// Nothing: no token is looked at.
  static let `public`: Right = Right(kind: .public, capabilities: [])
  /// Any valid token or workload identity.
  static let anyToken: Right = Right(kind: .anyToken, capabilities: [])
  /// A management token.
  static let management: Right = cluster(.management)

  /// Nothing but a valid token if there is one. The handler shows only what the caller may see, and `APIRequest.includes`
  /// follows the capabilities.
  static func anyone(seeing capabilities: Capability...) -> Right { Right(kind: .anyone, capabilities: capabilities) }

  /// As `anyone`, for a list from which the handler leaves out what the caller may not see.
  static let visibleItems: Right = Right(kind: .anyone, capabilities: [], mayBeEmpty: true)

  /// As `visibleItems`, where these capabilities decide what the caller sees.
  static func itemsVisible(with capabilities: Capability...) -> Right {
    Right(kind: .anyone, capabilities: capabilities, mayBeEmpty: true)
  }

  /// A capability that is about the whole cluster.
  static func cluster(_ capabilities: Capability...) -> Right { Right(kind: .cluster, capabilities: capabilities) }

  /// A capability in the request's namespace, where `*` counts as `default`.
  static func namespace(_ capabilities: Capability...) -> Right { Right(kind: .namespace, capabilities: capabilities) }

  /// A capability in the request's namespace, or in any for `*`. `APIRequest.includes` leaves the other namespaces out.
  /// - Parameter mayBeEmpty: for `*`, a caller who has it nowhere gets an empty list instead of a refusal.
  static func listing(_ capabilities: Capability..., mayBeEmpty: Bool = false) -> Right {
    Right(kind: .listing, capabilities: capabilities, mayBeEmpty: mayBeEmpty)
  }

  /// A capability on an object that `check` finds. It runs only for callers who have one of the capabilities somewhere.
  static func checked(_ capabilities: Capability..., check: @escaping Check) -> Right {
    Right(kind: .checked(check), capabilities: capabilities)
  }

  /// A capability on the node pool that the path names.
  static func nodePool(_ capability: Capability) -> Right {
    checked(capability) { request, _ in try request.require(capability, on: request.parameter("name")) }
  }

  /// A capability in the namespace of the allocation that the path, or else the query, names.
  static func allocation(_ capabilities: Capability..., parameter: String = "id") -> Right {
    owned(capabilities, parameter) { id, context in
      if let stored = context.server?.reader.allocation(id) { return stored.value.jobKey.namespace }
      return await context.client?.allocation(id)?.namespace
    }
  }

  /// A capability in the namespace of the evaluation that the path names.
  static func evaluation(_ capabilities: Capability...) -> Right {
    owned(capabilities, "id") { id, context in context.server?.reader.evaluation(id)?.value.namespace }
  }

  /// A capability in the namespace of the deployment that the path names.
  static func deployment(_ capabilities: Capability...) -> Right {
    owned(capabilities, "id") { id, context in context.server?.reader.deployment(id)?.value.namespace }
  }

  /// An object that does not exist is left to the handler, which says so.
  private static func owned(
    _ capabilities: [Capability], _ parameter: String,
    namespace: @escaping @Sendable (Identifier, APIContext) async -> String?
  ) -> Right {
    let find: @Sendable (APIRequest, APIContext) async -> String? = { request, context in
      guard let id = Identifier(request.parameters[parameter] ?? request.query[parameter] ?? "") else { return nil }
      return await namespace(id, context)
    }
    let check: Check = { request, context in
      if let found = await find(request, context) { try request.require(anyOf: capabilities, on: found) }
    }
    return Right(kind: .checked(check), capabilities: capabilities, namespaceOfObject: find)
  }

  var isPublic: Bool { if case .public = kind { true } else { false } }

  /// Whether the answer leaves out the namespaces in which the caller has none of the capabilities.
  var filtersNamespaces: Bool {
    switch kind {
    case .listing, .anyone: true
    case .public, .anyToken, .cluster, .namespace, .checked: false
    }
  }

  /// Throws a 403 unless the request's caller has this right.
  func check(_ request: inout APIRequest, _ context: APIContext) async throws {
    if request.caller.rights.isManagement { return }

    // A script or a proxy that was written for an open API would take an empty list for the truth.
    let hasNoRights: Bool = !request.caller.isIdentified && request.caller.rights.policyNames.isEmpty
    if mayBeEmpty, hasNoRights, context.configuredAccess == .operators {
      throw APIError.denied("this request needs a token")
    }

    switch kind {
    case .public, .anyone: break
    case .anyToken:
      guard request.caller.isIdentified else { throw APIError.denied("this request needs a token") }
    case .cluster: try request.require(anyOf: capabilities)
    case .listing where request.namespace == "*":
      if !mayBeEmpty { try request.requireAnywhere(capabilities) }
    case .namespace, .listing: try request.require(anyOf: capabilities, on: request.singleNamespace)
    case .checked(let check):
      if !capabilities.isEmpty { try request.requireAnywhere(capabilities) }
      try await check(&request, context)
    }
  }
}
