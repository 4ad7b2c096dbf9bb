public import Codec

/// A new value of a variable, a Consul key or a static Vault secret that changes a template.
public struct SourceChange: Record {
  /// The template's destination.
  public var template: String = ""
  /// Such as `variable "nomad/jobs/web"`.
  public var source: String = ""
  /// Sixteen bits of a hash of the value: enough to tell it from the next, too few to find it.
  public var mark: Int = 0
  /// For a variable: the last version that the allocation has worked with. Replacements get it if this change halts.
  public var base: VariableRevision?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A change of one source.
  public init(template: String, source: String, mark: Int) {
    (self.template, self.source, self.mark) = (template, source, mark)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Template", &template)
    v.field(2, "Source", &source)
    v.field(3, "Mark", &mark, .binaryOnly)
    v.field(4, "Base", &base, .binaryOnly)
  }
}

/// Names one version of a variable.
public struct VariableRevision: Record {
  /// The variable's namespace.
  public var namespace: String = ""
  /// The variable's path.
  public var path: String = ""
  /// The log index of the version's write.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// The version that was read.
  public init(of variable: Variable) {
    namespace = variable.namespace
    path = variable.path
    modifyIndex = variable.modifyIndex
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "Path", &path)
    v.field(3, "ModifyIndex", &modifyIndex)
  }
}

extension [SourceChange] {
  /// Whether this has the same value of the same source, in whichever template.
  public func has(_ change: SourceChange) -> Bool { contains { $0.source == change.source && $0.mark == change.mark } }

  /// The same changes, whatever they start from.
  public var withoutBases: [SourceChange] { map { .init(template: $0.template, source: $0.source, mark: $0.mark) } }

  /// The modify indexes of the versions that allocations have worked with before `change`, in the order of this list.
  public func bases(of change: SourceChange) -> [UInt64] { filter([change].has).compactMap(\.base?.modifyIndex) }

  /// Names the templates and their sources.
  public var summary: String {
    prefix(3).map { "\($0.source) in template \"\($0.template)\"" }.joined(separator: ", ")
      + (count > 3 ? " and \(count - 3) more" : "")
  }
}

/// What a client reports of an allocation's part in template rollouts.
public struct TemplateStatus: Record {
  /// Where an allocation stands with the changes that it took last.
  public enum Phase: String, ClosedText {
    case idle
    /// It has restarted with them and is not healthy yet.
    case trying
    /// It is going back to the values before.
    case reverting
    /// It is not healthy, and keeps what it has.
    case broken
  }

  /// What the allocation is doing.
  public var phase: Phase = .idle
  /// The changes of its present or last turn.
  public var taken: [SourceChange] = []
  /// The changes that it holds back.
  public var waiting: [SourceChange] = []
  /// Names its request for a turn with `waiting`; 0 for none.
  public var request: UInt64 = 0
  /// The last changes with which it did not get healthy.
  public var failed: [SourceChange] = []
  /// What went wrong with the last of them.
  public var failure: String = ""
  /// Only stored reports have this, and no decision reads it. It is kept so that logs replay unchanged.
  public var wasFailing: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Phase", &phase)
    v.field(2, "Taken", &taken)
    v.field(3, "Waiting", &waiting)
    v.field(4, "Request", &request)
    v.field(5, "Failed", &failed)
    v.field(6, "Failure", &failure)
    v.field(7, "WasFailing", &wasFailing, .binaryOnly)
  }
}

/// The servers' answer to an allocation's request for a turn.
public struct TemplateOrder: Record {
  /// What an allocation is to do with the changes that it holds back.
  public enum Verdict: String, ClosedText {
    /// A new value has ended a halt, and others go first.
    case wait
    case take
    /// Nothing is watched or reverted: an operator lets them through.
    case force
    case halt
  }

  /// The allocation.
  public var allocation: Identifier = .none
  /// The request that it answers.
  public var request: UInt64 = 0
  /// What the allocation is to do.
  public var verdict: Verdict = .wait
  /// The changes of the request.
  public var changes: [SourceChange] = []
  /// For `halt`: the allocation that did not get healthy.
  public var haltedBy: Identifier = .none
  /// For `halt`: what went wrong there.
  public var reason: String = ""
  /// The log index of the order.
  public var index: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Allocation", &allocation)
    v.field(2, "Request", &request)
    v.field(3, "Verdict", &verdict)
    v.field(4, "Changes", &changes)
    v.field(5, "HaltedBy", &haltedBy)
    v.field(6, "Reason", &reason)
    v.field(7, "Index", &index)
  }
}
