import Isolation
import Linux

/// What a child keeps of the supervisor's descriptors. Connections and log files that the supervisor closes must not stay
/// open in it, nor the supervisor's lock, nor its ends of other children's sockets.
enum ChildDescriptors {
  private static let first: Int32 = 3
  /// The number of the network namespace that a task joins: the one behind those of `ChildResources`.
  static let network = first + 6

  /// Takes the supervisor's protection off a child, puts these descriptors at 3 and on, and closes all others. A child that
  /// cannot do so says why over the fourth of them and ends: with an error thrown it would go on as a second supervisor.
  ///
  /// The task's init has the child's table of descriptors to its end: with the supervisor's room for those of a thousand
  /// tasks it would be more memory than everything else that the kernel holds for the init.
  /// - Parameter renewsTable: false for a spare, which gets a small table from its `RootBuilder` without a further process.
  static func keep(_ numbers: [Int32], renewsTable: Bool = true) -> [Int32] {
    do {
      // Before the descriptors: to renew them takes a second process with this memory, and for a memory that has had two the
      // kernel looks through all processes of the host at each change of the score.
      try Files.writeControl("/proc/self/oom_score_adj", "0")
      return try place(numbers, renewsTable: renewsTable)
    } catch {
      let report = Report(isFailure: true, step: .descriptors, error)
      _ = try? UnixSocket.send(report.encoded, over: numbers[3], blocking: true)
      exitNow(127)
    }
  }

  /// Puts these descriptors at 3 and on, and closes all others.
  static func place(_ numbers: [Int32], renewsTable: Bool = true) throws(SystemError) -> [Int32] {
    let end = first + Int32(numbers.count)
    var aside: [Int32] = []
    for number in numbers { aside.append(try FileDescriptor.duplicate(of: number, lowest: end).release()) }
    for (index, number) in aside.enumerated() { try CurrentProcess.place(number, at: first + Int32(index)) }
    if renewsTable {
      try CurrentProcess.renewDescriptors(below: UInt32(end))
    } else {
      try CurrentProcess.closeDescriptors(from: UInt32(end))
    }
    return numbers.indices.map { first + Int32($0) }
  }
}

extension ChildResources {
  /// - Parameter kept: input, output, error, the report socket, the status file and the init's program, in this order.
  init(
    _ kept: [Int32], cgroup: String, isInCgroup: Bool, templates: String, filter: SeccompFilter?
  ) {
    self.init(
      streams: Array(kept[..<3]), report: kept[3], status: kept[4], initProgram: kept[5], cgroup: cgroup,
      isInCgroup: isInCgroup, templates: templates, filter: filter)
  }
}
