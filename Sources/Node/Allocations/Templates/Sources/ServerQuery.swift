internal import Codec
package import Model
package import TemplateEngine

/// What templates ask the servers. Functions that need the same answer make the same question.
package enum ServerQuery: Hashable, Sendable {
  /// The instances of a service.
  case service(String, namespace: String)
  /// The names of all services.
  case services(namespace: String)
  /// A variable with what is in it.
  case variable(String, namespace: String)
  /// The variables whose paths begin so; the namespace may be `*`.
  case variables(prefix: String, namespace: String)

  /// Tells it from every other question. A namespace's name has no slash.
  var key: String {
    switch self {
    case .service(let name, let namespace): "service/\(namespace)/\(name)"
    case .services(let namespace): "services/\(namespace)"
    case .variable(let path, let namespace): "variable/\(namespace)/\(path)"
    case .variables(let prefix, let namespace): "variables/\(namespace)/\(prefix)"
    }
  }

  /// Nil if the dependency is not a question to the servers, or if its arguments are not valid.
  /// - Parameters:
  ///   - namespace: the job's, used where an argument names none.
  ///   - region: the node's, which is the only one that an argument may name.
  init?(_ dependency: TemplateDependency, namespace: String, region: String) {
    let arguments = dependency.arguments.map(\.description)
    switch (dependency.function, arguments.count) {
    case ("nomadServices", 0...1):
      guard ["", "@" + region].contains(arguments.first ?? "") else { return nil }
      self = .services(namespace: namespace)
    case ("nomadService", 1), ("nomadService", 3):
      guard arguments.count == 1 || Int(arguments[0]) != nil, let selector = ServiceSelector(dependency),
        selector.region ?? region == region
      else { return nil }
      self = .service(selector.name, namespace: namespace)
    case ("nomadVar", 1), ("nomadVarExists", 1):
      guard let wanted = Self.place(arguments[0], namespace, region), !wanted.path.isEmpty, wanted.namespace != "*"
      else { return nil }
      self = .variable(wanted.path, namespace: wanted.namespace)
    case ("nomadVarList", 0...1), ("nomadVarListSafe", 0...1):
      guard let wanted = Self.place(arguments.first ?? "", namespace, region) else { return nil }
      // "app/" lists what is below app, and not "apple".
      let isFolder = !wanted.path.isEmpty && (arguments.first ?? "").prefix { $0 != "@" }.hasSuffix("/")
      self = .variables(prefix: wanted.path + (isFolder ? "/" : ""), namespace: wanted.namespace)
    default: return nil
    }
  }

  /// Parses `path`, `path@namespace` or `path@namespace.region`. Slashes around the path don't count.
  private static func place(_ text: String, _ namespace: String, _ region: String) -> (path: String, namespace: String)?
  {
    let parts = text.split(atASCII: "@", maxSplits: 1, omittingEmptySubsequences: false)
    var path = parts[0].drop { $0 == "/" }
    while path.last == "/" { path.removeLast() }
    guard parts.count == 2 else { return (String(path), namespace) }
    let scope = parts[1].split(atASCII: ".", maxSplits: 1, omittingEmptySubsequences: false)
    guard !scope[0].isEmpty,
      scope[0] == "*" || scope[0].allSatisfy({ $0.isLetter || $0.isNumber || $0 == "-" || $0 == "_" }),
      scope.count == 1 || scope[1] == region
    else { return nil }
    return (String(path), String(scope[0]))
  }
}

/// The last argument of `nomadService`: `[tag.]name[@region][|any]`.
struct ServiceSelector {
  let tag: String?
  let name: String
  let region: String?
  /// Whether instances that fail are listed too.
  let listsAll: Bool

  /// A tag may have dots in it; a name can't.
  init?(_ dependency: TemplateDependency) {
    guard var text = dependency.arguments.last?.description else { return nil }
    let anySuffix = "|any"
    listsAll = text.hasSuffix(anySuffix)
    if listsAll { text.removeLast(anySuffix.count) }

    let parts = text.split(atASCII: "@", maxSplits: 1, omittingEmptySubsequences: false)
    let dot = parts[0].lastIndex(of: ".")
    tag = dot.map { String(parts[0][..<$0]) }
    name = String(dot.map { parts[0][$0...].dropFirst() } ?? parts[0])
    region = parts.count == 2 ? String(parts[1]) : nil
    if name.isEmpty || tag == "" || name.contains("|") { return nil }
  }
}

/// What the servers say to a `ServerQuery`.
package enum ServerAnswer: TemplateAnswer {
  case services(NodeServicesResponse)
  case variables(NodeVariablesResponse)

  /// The log index of the last change; greater when there is something new.
  package var index: UInt64 {
    switch self {
    case .services(let response): response.index
    case .variables(let response): response.index
    }
  }

  /// The answer in a template; nil when the template has to wait, since what it needs is not there.
  package func value(of dependency: TemplateDependency) -> TemplateValue? {
    switch self {
    case .services(let response): response.value(of: dependency)
    case .variables(let response): response.value(of: dependency)
    }
  }

  /// What the answer says, without its log index, which also moves when other records change.
  package var content: [UInt8] {
    switch self {
    case .services(var response):
      response.index = 0
      for index in response.registrations.indices {
        (response.registrations[index].createIndex, response.registrations[index].modifyIndex) = (0, 0)
      }
      return Binary.encode(response)
    case .variables(var response):
      response.index = 0
      return Binary.encode(response)
    }
  }

  package var secrets: [[UInt8]] { variable?.items.entries.map { Array($0.value.utf8) } ?? [] }

  package var held: [UInt8]? { if case .variables = self { content } else { nil } }

  package init(held: [UInt8]) throws { self = .variables(try Binary.decode(NodeVariablesResponse.self, from: held)) }

  /// The same with other words in place of what variables hold; nil where there is nothing to hide.
  package var redacted: ServerAnswer? {
    guard case .variables(var response) = self, let variable = response.variable else { return nil }
    response.variable?.items = variable.items.mapValues { _ in "[redacted]" }
    return .variables(response)
  }
}
