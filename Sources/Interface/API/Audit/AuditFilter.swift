public import Codec
internal import Glibc

/// A `filter` of the `audit` block: events that match all its lists are left out. An empty list matches everything.
public struct AuditFilter: Record {
  var name: String = ""
  var type: String = "HTTPEvent"
  /// Patterns of paths, with `*` for any text.
  var endpoints: [String] = []
  var stages: [String] = []
  /// HTTP methods.
  var operations: [String] = []

  /// A filter that matches every event.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Type", &type)
    v.field(3, "Endpoints", &endpoints)
    v.field(4, "Stages", &stages)
    v.field(5, "Operations", &operations)
  }

  /// What is wrong with the block.
  public var problems: [String] {
    [
      (type == "HTTPEvent", "type must be HTTPEvent"),
      (
        stages.allSatisfy { $0 == "*" || AuditEvent.Stage(rawValue: $0) != nil },
        "stages are OperationReceived, OperationComplete and *"
      ),
    ].filter { !$0.0 }.map { "audit.filter \"\(name)\": \($0.1)" }
  }

  func excludes(_ stage: AuditEvent.Stage, method: String, path: String) -> Bool {
    func matches(_ patterns: [String], _ text: String) -> Bool {
      patterns.isEmpty || patterns.contains { fnmatch($0, text, 0) == 0 }
    }
    // fnmatch(3) would see only what stands before a NUL.
    return !path.utf8.contains(0) && matches(endpoints, path) && matches(stages, stage.rawValue)
      && matches(operations.map { $0.uppercased() }, method)
  }
}
