internal import ACL
internal import HTTP
internal import Model

extension HTTPRequest {
  /// The secret or workload identity that the request carries; empty for none.
  var bearer: String {
    if let token = headers["X-Nomad-Token"], !token.isEmpty { return token }
    let words: [Substring] = headers["Authorization"]?.split(separator: " ", maxSplits: 1) ?? []
    return words.count == 2 && words[0].lowercased() == "bearer" ? String(words[1].drop { $0 == " " }) : ""
  }
}

extension APIError {
  /// Clients compare this text.
  static let aclsDisabled: APIError = .badRequest("ACL support disabled")

  /// A 403. Clients recognise it by its first two words.
  static func denied(_ reason: String) -> APIError { APIError(.forbidden, "Permission denied: \(reason)") }
}

/// What the caller of a request may do.
extension APIRequest {
  /// The namespace of a request about one object, for which `*` means nothing.
  var singleNamespace: String {
    let given: String = namespace
    return given == "*" ? "default" : given
  }

  /// Whether the caller has a capability on a namespace, node pool or host volume, or on the cluster.
  func allows(_ capability: Capability, on name: String = "", path: String = "") -> Bool {
    caller.rights.allows(capability, on: name, path: path)
  }

  /// Whether the caller may see what the route lists of `namespace`, whichever namespace it asked for.
  func sees(_ namespace: String) -> Bool {
    caller.rights.isManagement || listedCapabilities.isEmpty
      || listedCapabilities.contains { allows($0, on: namespace) }
  }

  /// Throws a 403 that names the capabilities unless the caller has one of them.
  func require(_ capabilities: Capability..., on name: String = "", path: String = "") throws(APIError) {
    try require(anyOf: capabilities, on: name, path: path)
  }

  func require(anyOf capabilities: [Capability], on name: String = "", path: String = "") throws(APIError) {
    if capabilities.contains(where: { allows($0, on: name, path: path) }) { return }
    let place: String =
      switch capabilities.first?.scope {
      case .namespace: " in namespace \"\(name)\""
      case .variables: " on \"\(path)\" in namespace \"\(name)\""
      case .nodePool, .hostVolume: " on \"\(name)\""
      default: ""
      }
    throw lacking(capabilities, place)
  }

  /// Throws a 403 unless the caller has one of the capabilities on some object.
  func requireAnywhere(_ capabilities: [Capability]) throws(APIError) {
    guard capabilities.contains(where: caller.rights.allowsAnywhere) else { throw lacking(capabilities, "") }
  }

  /// Whether a capability may let the caller see something, given the namespace that it asks for.
  func mayList(with capability: Capability) -> Bool {
    switch capability.scope {
    case .namespace where namespace != "*": allows(capability, on: namespace)
    case .variables where namespace != "*": caller.rights.mayHaveVariables(in: namespace)
    default: caller.rights.allowsAnywhere(capability)
    }
  }

  /// Throws a 403 unless `mayList` holds for one of the capabilities.
  func requireToList(anyOf capabilities: [Capability]) throws(APIError) {
    if capabilities.contains(where: mayList) { return }
    let isNamespaced: Bool =
      namespace != "*" && capabilities.allSatisfy { [.namespace, .variables].contains($0.scope) }
    throw lacking(capabilities, isNamespaced ? " in namespace \"\(namespace)\"" : "")
  }

  private func lacking(_ capabilities: [Capability], _ place: String) -> APIError {
    if capabilities == [.management] { return .denied("this request needs a management token") }
    // Policies can't name `read-services`.
    let nameable: [Capability] = capabilities.filter { $0 != .readServices || !capabilities.contains(.readJob) }
    let names: [String] = nameable.map { ($0 == .readServices ? .readJob : $0).rawValue }
    return .denied("\(caller) lacks the capability \(names.joined(separator: " or "))\(place)")
  }
}
