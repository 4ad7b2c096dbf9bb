public import Codec

/// A rule that says whether one service may call another through the mesh.
public struct Intention: Record {
  /// Stands for every service.
  public static let wildcard: String = "*"
  /// The most that a region keeps.
  public static let maximumCount: Int = 10_000

  /// The calling service, or `*`.
  public var source: String = ""
  /// The called service, or `*`.
  public var destination: String = ""
  /// `allow` or `deny`.
  public var action: String = ""
  /// For people.
  public var description: String = ""
  /// Key and value pairs for people and tools.
  public var meta: [String: String] = [:]
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// An intention without a description.
  public init(from source: String, to destination: String, allows: Bool) {
    (self.source, self.destination, action) = (source, destination, allows ? "allow" : "deny")
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "SourceName", &source)
    v.field(2, "DestinationName", &destination)
    v.field(3, "Action", &action)
    v.field(4, "Description", &description)
    v.field(5, "Meta", &meta)
    v.field(6, "CreateIndex", &createIndex)
    v.field(7, "ModifyIndex", &modifyIndex)
  }

  /// Whether its action is `allow`.
  public var allows: Bool { action == "allow" }

  /// Of two intentions that match a call, the one with the higher number decides. The numbers are Consul's.
  public var precedence: Int { (destination == Self.wildcard ? 5 : 8) + (source == Self.wildcard ? 0 : 1) }

  /// `source => destination (action)`.
  public var summary: String { "\(source) => \(destination) (\(action))" }

  /// Whether it applies to calls of a service.
  public func covers(_ service: String) -> Bool {
    destination == Self.wildcard || destination.utf8.elementsEqual(service.utf8)
  }

  /// What is wrong with it, one sentence each.
  public var problems: [String] {
    var problems = [Self.problem(with: source, as: "source"), Self.problem(with: destination, as: "destination")]
    if PrivateName(parsing: destination) != nil {
      problems.append("\"\(destination.prefix(64))\" is a private service: list it in the uses of the calling group")
    }
    if action != "allow" && action != "deny" {
      problems.append("the action is \"\(action.prefix(64))\": it must be \"allow\" or \"deny\"")
    }
    if meta.reduce(description.utf8.count, { $0 + $1.key.utf8.count + $1.value.utf8.count + 2 }) > 4096 {
      problems.append("the description and the meta have more than 4096 bytes together: shorten them")
    }
    return problems.compactMap { $0 }
  }

  /// Why `name` can't be one end of an intention.
  public static func problem(with name: String, as end: String) -> String? {
    if name == wildcard || ServiceIdentity.isValidName(name) { return nil }
    return "the \(end) is \"\(name.prefix(64))\": it must be * or a service's name of \(ServiceIdentity.nameRule)"
  }
}

extension [Intention] {
  /// The intentions in the order in which they are tried.
  public var byPrecedence: [Intention] {
    sorted { ($1.precedence, $0.destination, $0.source) < ($0.precedence, $1.destination, $1.source) }
  }
}

/// Whether a call is allowed, and why.
public struct IntentionDecision: Record {
  /// The answer.
  public var isAllowed: Bool = false
  /// The intention or the default that gives it.
  public var reason: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Decides a call.
  public init(from source: String, to destination: String, by intentions: [Intention], allowsByDefault: Bool) {
    if let name = PrivateName(parsing: destination) {
      isAllowed = source == name.caller
      reason = "a private service admits only the groups that have it in uses"
      return
    }

    let deciding = intentions.filter {
      $0.covers(destination) && ($0.source == Intention.wildcard || $0.source.utf8.elementsEqual(source.utf8))
    }.max { $0.precedence < $1.precedence }
    isAllowed = deciding?.allows ?? allowsByDefault
    reason =
      deciding.map { "the intention \($0.summary) matches" }
      ?? "no intention matches, and the default is \(allowsByDefault ? "allow" : "deny")"
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Allowed", &isAllowed)
    v.field(2, "Reason", &reason)
  }
}
