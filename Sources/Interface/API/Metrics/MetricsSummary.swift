internal import Codec
internal import Telemetry

/// The JSON of `GET /v1/metrics`: the current gauges, and the counters and samples of the last interval, sorted by name.
///
/// A job has a dozen series, so this is written without a record and a dictionary for each.
struct MetricsSummary: Sendable {
  /// Sorted by name.
  private typealias Labels = [(key: String, value: String)]
  private typealias SeriesByName<Figures> = [String: [(labels: Labels, figures: Figures)]]

  private let timestamp: String = "\(wallClock())"
  private let intervalSeconds: Double = Double(Aggregation.interval) / 1e9
  private var gauges: SeriesByName<Double> = [:]
  private var counters: SeriesByName<Statistics> = [:]
  private var samples: SeriesByName<Statistics> = [:]

  /// Leaves out the counters and timers that were quiet.
  init(_ readings: [MetricReading]) {
    let now = Metrics.now
    var lastLabels = LastLabels<Labels>()

    for reading in readings {
      func labels() -> Labels { lastLabels.value(for: reading.labels) { $0.sorted { $0.key < $1.key } } }
      func add(_ statistics: Statistics, to series: inout SeriesByName<Statistics>) {
        if statistics.count > 0 { series[reading.name, default: []].append((labels(), statistics)) }
      }

      switch reading.source {
      case .total where reading.rate != nil: add(Statistics((reading.rate ?? 0) * intervalSeconds), to: &counters)
      case .gauge(let value), .total(let value): gauges[reading.name, default: []].append((labels(), value))
      case .counter(let counter): add(counter.lastInterval(at: now), to: &counters)
      case .timer(let timer): add(timer.lastInterval(at: now), to: &samples)
      }
    }
  }

  func write(to writer: inout JSONWriter) {
    writer.beginObject()
    writer.member("Timestamp", timestamp)
    write("Gauges", gauges, to: &writer) { value, writer in writer.member("Value", value) }
    // Nomad has this list, and nothing is ever in it.
    write("Points", SeriesByName<Double>(), to: &writer) { _, _ in }
    write("Counters", counters, to: &writer, figures: writeMembers)
    write("Samples", samples, to: &writer, figures: writeMembers)
    writer.endObject()
  }

  private func write<Figures>(
    _ key: String, _ all: SeriesByName<Figures>, to writer: inout JSONWriter,
    figures: (Figures, inout JSONWriter) -> Void
  ) {
    writer.key(key)
    writer.beginArray()
    for name in all.keys.sorted() {
      for series in all[name] ?? [] where !writer.isAbandoned {
        writer.separate()
        writer.beginObject()
        writer.member("Name", name)
        figures(series.figures, &writer)

        writer.key("Labels")
        writer.beginObject()
        for label in series.labels { writer.member(label.key, label.value) }
        writer.endObject()
        writer.endObject()
      }
    }
    writer.endArray()
  }

  private func writeMembers(of statistics: Statistics, to writer: inout JSONWriter) {
    writer.member("Count", statistics.count)
    writer.member("Rate", statistics.sum / intervalSeconds)
    writer.member("Sum", statistics.sum)
    writer.member("Min", statistics.minimum)
    writer.member("Max", statistics.maximum)
    writer.member("Mean", statistics.mean)
    writer.member("Stddev", statistics.standardDeviation)
  }
}

extension JSONWriter {
  fileprivate mutating func member(_ name: String, _ value: some FieldValue) {
    key(name)
    value.write(to: &self)
  }
}
