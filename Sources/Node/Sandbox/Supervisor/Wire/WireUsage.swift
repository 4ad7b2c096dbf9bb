import Isolation

extension CgroupStatistics: WireValue {
  static var blank: Self { Self() }

  /// A counter's place here is its field number, from 1 on: append only.
  fileprivate mutating func forEachCounter(_ visit: (inout UInt64) -> Void) {
    visit(&cpuNanoseconds)
    visit(&cpuUserNanoseconds)
    visit(&cpuSystemNanoseconds)
    visit(&throttledPeriods)
    visit(&throttledNanoseconds)
    visit(&memoryBytes)
    visit(&memoryPeakBytes)
    visit(&memoryRSSBytes)
    visit(&memoryCacheBytes)
    visit(&swapBytes)
    visit(&memoryKernelBytes)
    visit(&pids)
    visit(&oomKills)
    visit(&oomEvents)
    visit(&ioReadBytes)
    visit(&ioWriteBytes)
    visit(&cpuPressureMicroseconds)
    visit(&memoryPressureMicroseconds)
    visit(&ioPressureMicroseconds)
  }

  mutating func fields(_ list: inout WireFields) {
    var tag = 0
    forEachCounter { counter in
      tag += 1
      counter = list.value(tag, counter, omitting: 0)
    }
  }
}

/// What one task uses, in an answer about many.
struct TaskUsage: Equatable {
  var id: String
  var usage: CgroupStatistics
}

/// The usage of many tasks as one run of bytes, because a thousand tasks would be twenty thousand fields.
///
/// The number of counters comes first. Then each task has the length of its id, the id, and the counters.
struct PackedUsage: WireElement {
  private static let mostCounters: UInt64 = 256

  var tasks: [TaskUsage]

  func write(_ tag: Int, to writer: inout WireWriter) {
    var count: UInt64 = 0
    var blank = CgroupStatistics()
    blank.forEachCounter { _ in count += 1 }

    var packed = WireWriter()
    packed.reserve(tasks.count * 128)
    packed.number(count)
    for var task in tasks {
      packed.number(UInt64(task.id.utf8.count))
      packed.append(task.id.utf8)
      task.usage.forEachCounter { packed.number($0) }
    }
    writer.field(tag, bytes: packed.bytes)
  }

  static func read(_ content: WireContent) throws(WireError) -> Self {
    let bytes = try content.asBytes()
    var all = Self(tasks: [])
    if bytes.isEmpty { return all }

    var offset = bytes.startIndex
    let count = try WireReader.number(bytes, &offset)
    guard count <= mostCounters else { throw WireError(problem: "\(count) counters of usage") }
    var counters = [UInt64](repeating: 0, count: Int(count))

    while offset < bytes.endIndex {
      let length = try WireReader.number(bytes, &offset)
      guard length <= UInt64(bytes.endIndex - offset) else { throw WireError(problem: "an id longer than its list") }
      let id = String(decoding: bytes[offset..<offset + Int(length)], as: UTF8.self)
      offset += Int(length)

      // The other side may know more counters, or fewer.
      for index in counters.indices { counters[index] = try WireReader.number(bytes, &offset) }
      var next = counters.makeIterator()
      var usage = CgroupStatistics()
      usage.forEachCounter { $0 = next.next() ?? 0 }
      all.tasks.append(TaskUsage(id: id, usage: usage))
    }
    return all
  }
}
