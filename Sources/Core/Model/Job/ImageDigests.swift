public import Codec

/// The digest that a tag stood for in a job version's deployment.
public struct ResolvedImage: Record {
  /// The group that runs it.
  public var group: String = ""
  /// The image's full name, with its tag.
  public var image: String = ""
  /// Of its manifest or index.
  public var digest: String = ""
  /// It comes from an allocation that was updated in place, so the tag may have moved since.
  public var isInherited: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Group", &group)
    v.field(2, "Image", &image)
    v.field(3, "Digest", &digest)
    v.field(4, "IsInherited", &isInherited)
  }
}

/// Tells a node which of its cached images an allocation may run without an answer from the registry.
public struct ImageHistory: Record {
  /// What the group's tags have stood for on any node, by the full name of the image.
  public var digests: [String: String] = [:]
  /// Whether `digests` are those of an earlier version, which this one repeats after a stop or with another count.
  public var isRepeated: Bool = false
  /// For a launch, the index of its parent's current version; otherwise 0.
  public var parentIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Digests", &digests)
    v.field(2, "IsRepeated", &isRepeated)
    v.field(3, "ParentIndex", &parentIndex)
  }
}

/// Asks a node what the image tags of an allocation stand for now.
public struct ImageLookupRequest: Record {
  /// The RPC method, which clients serve.
  public static let method: String = "Client.LookUpImages"

  /// The allocation, whose credentials are used.
  public var allocation: Identifier = .none
  /// Its tasks that are meant.
  public var tasks: [String] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Allocation", &allocation)
    v.field(2, "Tasks", &tasks)
  }
}

/// The answer to an `ImageLookupRequest`.
public struct ImageLookupResponse: Record {
  /// By the full name of the image.
  public var digests: [String: String] = [:]

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Digests", &digests)
  }
}

extension Job {
  /// Whether a revert or a refresh has tied a tag to a digest.
  public var hasPinnedImages: Bool { taskGroups.contains { !$0.pinnedImages.isEmpty } }

  /// The job as its file describes it.
  public var withoutPinnedImages: Job {
    var job: Job = self
    for index in job.taskGroups.indices { job.taskGroups[index].pinnedImages = [:] }
    return job
  }
}
