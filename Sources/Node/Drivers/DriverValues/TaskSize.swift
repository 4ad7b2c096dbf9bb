public import Codec

/// The resources of a task that can change while it runs.
public struct TaskSize: Record, Hashable, CustomStringConvertible {
  private var cpuMHz: Int = 0
  private var memoryBytes: Int = 0
  private var memoryReservationBytes: Int = 0

  /// An empty size, for decoding.
  public init() {}

  package init(cpuMHz: Int, memoryBytes: Int, memoryReservationBytes: Int) {
    self.cpuMHz = cpuMHz
    self.memoryBytes = memoryBytes
    self.memoryReservationBytes = memoryReservationBytes
  }

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "CPU", &cpuMHz)
    v.field(2, "MemoryBytes", &memoryBytes)
    v.field(3, "MemoryReservationBytes", &memoryReservationBytes)
  }

  /// What the job gives as `memory`.
  private var requestedBytes: Int { memoryReservationBytes > 0 ? memoryReservationBytes : memoryBytes }

  package func hasLessMemory(than other: TaskSize) -> Bool { requestedBytes < other.requestedBytes }

  /// For events.
  public var description: String {
    let hasMaximum: Bool = memoryReservationBytes > 0 && memoryBytes > 0
    return "\(cpuMHz) MHz and \(requestedBytes >> 20) MiB" + (hasMaximum ? " (at most \(memoryBytes >> 20) MiB)" : "")
  }
}
