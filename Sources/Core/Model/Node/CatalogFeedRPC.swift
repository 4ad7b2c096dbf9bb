public import Codec

extension ClientRPC {
  /// A stream, opened with a `NodeCatalogRequest`. The client writes frames of `CatalogInterest`, the server of `CatalogMessage`.
  public static let followCatalog: String = "Node.FollowCatalog"
}

/// A change of the topics that a node follows.
public struct CatalogInterest: Record {
  /// By topic: the digest of the node's copy, or 0. A copy that is current is not sent again.
  public var added: [String: UInt64] = [:]
  /// Topics that it no longer uses.
  public var removed: [String] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Added", &added)
    v.field(2, "Removed", &removed)
  }
}

/// One of three things: the heading of a topic, a row under the last heading, or the end of a batch. A batch is applied as one.
public struct CatalogMessage: Record {
  /// Set in a heading.
  public var topic: String = ""
  /// Of the whole topic, with the rows that follow.
  public var digest: UInt64 = 0
  /// The rows that follow are all that the topic has.
  public var isWhole: Bool = false
  /// Why the node does not get the topic, or no longer.
  public var refusal: String = ""
  /// Set in a row.
  public var key: String = ""
  /// Nil for a row that is gone.
  public var records: CatalogRecords?
  /// Set at the end of a batch: the log index of the state that it shows.
  public var index: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Topic", &topic)
    v.field(2, "Digest", &digest)
    v.field(3, "IsWhole", &isWhole)
    v.field(4, "Refusal", &refusal)
    v.field(5, "Key", &key)
    v.field(6, "Records", &records)
    v.field(7, "Index", &index)
  }
}
