public import Codec

/// An allocation whose tasks' output is forwarded.
public struct LogSource: Record {
  /// The allocation's id.
  public var allocation: String = ""
  /// Its directory.
  public var directory: String = ""
  /// The size at which each task's log files are rotated, by the task's name.
  public var tasks: [String: Int64] = [:]
  /// What all its lines have in common.
  public var labels: [String: String] = [:]
  /// When the allocation was deleted, in nanoseconds since 1970; 0 before that.
  var releasedAt: Int64 = 0

  /// A source without tasks.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Allocation", &allocation)
    v.field(2, "Directory", &directory)
    v.field(3, "Tasks", &tasks)
    v.field(4, "Labels", &labels)
    v.field(5, "ReleasedAt", &releasedAt)
  }

  /// Two for each task. The order is that of the stored cursors.
  var streams: [StreamName] {
    tasks.keys.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }.flatMap { task in
      [StreamName(task: task, isError: false), StreamName(task: task, isError: true)]
    }
  }
}

/// The standard output or error of a task.
struct StreamName: Equatable, Sendable {
  var task: String
  var isError: Bool

  var kind: String { isError ? "stderr" : "stdout" }
  /// What the names of its files begin with.
  var prefix: String { "\(task).\(kind)." }
}
