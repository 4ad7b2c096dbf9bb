internal import Codec

/// What a webhook can subscribe to.
public enum Topic: String, CaseIterable, Sendable {
  case job, deployment, periodic, node, device, certificate, backup

  /// False for the topics that report failures, which are never resolved.
  var canRecover: Bool { self != .deployment && self != .periodic }
}

/// Names a thing without disclosing it, on every server alike. As text it is `node:5d1c0a9be2f47a31`.
public struct AlertFingerprint: Hashable, Comparable, LosslessStringConvertible, Sendable {
  let topic: Topic
  let hash: UInt64

  init(_ topic: Topic, id: String) {
    self.topic = topic
    hash = XXHash64.hash(Array("\(topic.rawValue)/\(id)".utf8))
  }

  /// Nil unless the text is a `description`.
  public init?(_ text: String) {
    let parts: [Substring] = text.split(separator: ":")
    guard parts.count == 2, let topic = Topic(rawValue: String(parts[0])) else { return nil }
    guard let hash = UInt64(parts[1], radix: 16) else { return nil }

    self.topic = topic
    self.hash = hash
  }

  /// What a webhook knows the thing by.
  var eventID: String { String(hash, radix: 16) }

  /// The form that is stored.
  public var description: String { "\(topic.rawValue):\(eventID)" }

  /// An order that is the same on every server.
  public static func < (left: AlertFingerprint, right: AlertFingerprint) -> Bool { left.hash < right.hash }
}

/// The condition of one thing in the cluster at one moment.
public struct Observation: Sendable, Equatable {
  /// How it is doing.
  public enum Condition: Sendable {
    /// Something is wrong that can pass.
    case problem
    /// Nothing is wrong.
    case fine
    /// It is between the two, as a job that is starting.
    case undecided
    /// Something has failed for good. That is told at once, and never recovers.
    case failure
  }

  /// Which thing it is.
  public let fingerprint: AlertFingerprint
  /// How it is doing.
  public var condition: Condition
  /// One sentence that names the thing and its condition.
  public var summary: String
  /// Why, without anything that a task or a check has written; may be empty.
  public var cause: String
  /// Nil for what belongs to the whole cluster.
  public var namespace: String?
  /// The job, node or certificate by the name that users know.
  public var name: String
  /// Its page of the web UI, below `/ui/`.
  public var page: String

  /// What kind of thing it is.
  public var topic: Topic { fingerprint.topic }

  /// - Parameter id: tells the thing from the others of its topic.
  public init(
    _ topic: Topic, id: String, _ condition: Condition, summary: String, cause: String = "", namespace: String? = nil,
    name: String, page: String
  ) {
    fingerprint = AlertFingerprint(topic, id: id)
    self.condition = condition
    self.summary = summary
    self.cause = cause
    self.namespace = namespace
    self.name = name
    self.page = page
  }

  /// The end of the problem of a thing that is gone.
  /// - Parameter lastSeen: nil if it went before this leader's first survey. Nobody knows its name then.
  init(removalOf fingerprint: AlertFingerprint, lastSeen: Observation?) {
    self.fingerprint = fingerprint
    condition = .fine
    summary = "Closed: " + (lastSeen?.summary ?? "an earlier alert about a \(fingerprint.topic.rawValue)")
    cause = "it has been removed from the cluster"
    namespace = lastSeen?.namespace
    name = lastSeen?.name ?? ""
    page = ""
  }
}
