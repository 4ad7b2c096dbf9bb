public import Codec

/// A job version that is sent once on a stream of allocations and referred to by its number from then on.
public struct NumberedJob: Record {
  /// Unique within the stream, from 1.
  public var number: UInt64 = 0
  /// The job.
  public var job: Job = Job()

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Number", &number)
    v.field(2, "Job", &job)
  }
}

/// The receiving end of a stream of allocations: remembers the jobs and namespaces that were sent and puts them into the allocations.
public struct SharedJobReceiver: Sendable {
  private var jobs: [UInt64: Job] = [:]
  private var namespaces: [String: Namespace] = [:]

  /// For the start of a stream.
  public init() {}

  /// The message with a job in each allocation that refers to one. Allocations of one job share its storage.
  /// - Throws: `CodecError` for a reference to a job that the stream has not defined.
  public mutating func resolve(_ message: NodeAllocationsMessage) throws(CodecError) -> NodeAllocationsMessage {
    var resolved: NodeAllocationsMessage = message
    for entry in message.jobs { jobs[entry.number] = entry.job }
    for (place, number) in zip(message.allocations.indices, message.jobNumbers) where number != 0 {
      guard let job = jobs[number] else {
        throw CodecError(offset: 0, problem: "an allocation refers to job number \(number), which was not sent")
      }
      resolved.allocations[place].job = job
    }
    for rules in message.namespaces { namespaces[rules.name] = rules }
    for place in resolved.allocations.indices {
      resolved.allocations[place].namespaceRules = namespaces[message.allocations[place].namespace]
    }
    for number in message.releasedJobs { jobs[number] = nil }
    return resolved
  }
}

extension Allocation {
  /// The allocation with only its own group in its job, which is all that running it needs.
  public func withOwnGroupOnly() -> Allocation {
    guard var trimmed = job, trimmed.taskGroups.count > 1, let group = trimmed.group(named: taskGroup) else {
      return self
    }
    trimmed.taskGroups = [group]
    var result: Allocation = self
    result.job = trimmed
    return result
  }
}
