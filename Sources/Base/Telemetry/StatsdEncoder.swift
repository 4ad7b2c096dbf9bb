/// Turns readings into the lines of the statsd protocol. It remembers the counters' totals, because statsd wants their growth.
public struct StatsdEncoder: Sendable {
  /// How labels are written.
  public enum Dialect: Sendable, Equatable {
    /// Their values are appended to the name.
    case statsd
    /// They are tags, after these constant ones (`name:value`).
    case dogStatsd(tags: [String])
  }

  /// What one series has to say since the last round.
  public struct Update: Sendable {
    let name: String
    let labels: MetricLabels
    /// `value|type`, perhaps with a sample rate.
    let values: [String]
  }

  private var totals: [SeriesKey: Double] = [:]

  /// The order in which Nomad appends the values of labels to a name. Others follow by name, and then `host`.
  private static func labelOrder(of name: String) -> [String] {
    if name.hasPrefix("nomad.nomad.blocked_evals.job.") { return ["namespace", "job"] }
    if name.hasPrefix("nomad.scheduler.allocs.") { return ["alloc_id", "job", "namespace", "task_group"] }
    return usualOrder
  }

  private static let usualOrder: [String] = [
    "job", "task_group", "alloc_id", "task", "node_id", "datacenter", "node_class", "node_pool", "node_status",
    "node_scheduling_eligibility", "namespace", "parent_id", "dispatch_id", "periodic_id",
  ]
  /// Nomad's series of an allocation lack these, and in statsd a further label would make another name.
  private static let nodeLabels: Set<String> = ["node_id", "datacenter", "node_class", "node_pool"]

  /// One that has sent nothing.
  public init() {}

  /// Every gauge, the growth of each counter, and the timers' new samples. It takes those, so a process has one encoder.
  public mutating func updates(from readings: [MetricReading]) -> [Update] {
    var seen: [SeriesKey: Double] = [:]
    var updates: [Update] = []
    // One timer may be read under several names.
    var samples: [ObjectIdentifier: Reservoir] = [:]
    for reading in readings {
      func growth(to total: Double, from start: Double) -> [String] {
        let key = SeriesKey(reading.name, reading.labels)
        let before: Double = seen.updateValue(total, forKey: key) ?? totals[key] ?? start
        let growth: Double = total >= before ? total - before : total
        return growth > 0 ? ["\(growth.metricText)|c"] : []
      }
      let values: [String]
      switch reading.source {
      case .gauge(let value): values = ["\(value.metricText)|g"]
      // What the kernel had counted before the first reading is no growth.
      case .total(let total): values = growth(to: total, from: total)
      case .counter(let counter): values = growth(to: Double(counter.value), from: 0)
      case .timer(let timer):
        let unsent: Reservoir = samples[ObjectIdentifier(timer)] ?? timer.takeUnsent()
        samples[ObjectIdentifier(timer)] = unsent
        let rate: String =
          unsent.count > unsent.samples.count ? "|@\(Double(unsent.samples.count) / Double(unsent.count))" : ""
        values = unsent.samples.map { "\($0)|ms\(rate)" }
      }
      if !values.isEmpty { updates.append(Update(name: reading.name, labels: reading.labels, values: values)) }
    }
    totals = seen
    return updates
  }

  /// Whole lines, joined into packets of at most `size` bytes. A longer line is a packet of its own.
  public static func packets(_ updates: [Update], _ dialect: Dialect, size: Int = 1400) -> [[UInt8]] {
    var packets: [[UInt8]] = []
    for update in updates {
      for line in lines(update, dialect) {
        if let last = packets.last, last.count + line.count <= size {
          packets[packets.count - 1] += line
        } else {
          packets.append(line)
        }
      }
    }
    return packets
  }

  private static func lines(_ update: Update, _ dialect: Dialect) -> [[UInt8]] {
    let order: [String] = labelOrder(of: update.name)
    func rank(_ name: String) -> Int { name == "host" ? .max : order.firstIndex(of: name) ?? .max - 1 }
    let labels: [(key: String, value: String)] = update.labels.sorted {
      (rank($0.key), $0.key) < (rank($1.key), $1.key)
    }
    var (name, tags, values) = (update.name, "", update.values)
    switch dialect {
    case .statsd:
      let isOfAllocation: Bool = update.labels["alloc_id"] != nil
      for label in labels where !isOfAllocation || !nodeLabels.contains(label.key) { name += "." + word(label.value) }
      // A gauge with a sign is a change of its value.
      if values[0].hasPrefix("-"), values[0].hasSuffix("|g") { values.insert("0|g", at: 0) }
    case .dogStatsd(let constant):
      let all: [String] = constant + labels.map { $0.value.isEmpty ? $0.key : "\($0.key):\(word($0.value))" }
      if !all.isEmpty { tags = "|#" + all.joined(separator: ",") }
    }
    return values.map { Array("\(name):\($0)\(tags)\n".utf8) }
  }

  /// A label's value without the bytes that mean something in a line.
  private static func word(_ text: String) -> String {
    String(decoding: text.utf8.map { $0 <= 0x20 || ":|,#@".utf8.contains($0) ? UInt8(ascii: "_") : $0 }, as: UTF8.self)
  }
}
