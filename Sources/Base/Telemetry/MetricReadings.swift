/// One series, for an output.
public struct MetricReading: Sendable {
  /// Where its figures are.
  public enum Source: Sendable {
    case gauge(Double)
    /// A growing number that somebody else counts, such as the kernel.
    case total(Double)
    case counter(CounterMetric)
    case timer(TimerMetric)
  }

  /// Dotted.
  public var name: String
  /// By name.
  public var labels: MetricLabels
  /// Its figures.
  public let source: Source
  /// The recent growth of a `total` per second, if it is known.
  public internal(set) var rate: Double?
}

/// The series that one scrape or push consists of.
public struct MetricReadings: Sendable {
  /// In no order.
  public var all: [MetricReading] = []

  /// None.
  public init() {}

  /// Adds a current value, unless it is not finite.
  public mutating func gauge(_ name: String, _ value: Double, _ labels: MetricLabels = [:]) {
    if value.isFinite { all.append(MetricReading(name: name, labels: labels, source: .gauge(value))) }
  }

  /// The same for a whole number.
  public mutating func gauge(_ name: String, count: some BinaryInteger, _ labels: MetricLabels = [:]) {
    gauge(name, Double(count), labels)
  }

  /// Adds a total that only grows, unless it is not finite.
  /// - Parameter rate: its recent growth per second. Without one, the JSON output shows the total as a gauge.
  public mutating func counter(_ name: String, _ total: Double, _ labels: MetricLabels = [:], rate: Double? = nil) {
    if total.isFinite { all.append(MetricReading(name: name, labels: labels, source: .total(total), rate: rate)) }
  }

  /// Adds a counter that the caller keeps.
  public mutating func add(_ name: String, _ counter: CounterMetric, _ labels: MetricLabels = [:]) {
    all.append(MetricReading(name: name, labels: labels, source: .counter(counter)))
  }

  /// Adds a timer that the caller keeps, once it has a sample.
  public mutating func add(_ name: String, _ timer: TimerMetric, _ labels: MetricLabels = [:]) {
    if timer.totals.count > 0 { all.append(MetricReading(name: name, labels: labels, source: .timer(timer))) }
  }
}

extension Double {
  /// As the text formats write it: whole numbers without a fraction or an exponent.
  var metricText: String {
    if isNaN { return "NaN" }
    if isInfinite { return self > 0 ? "+Inf" : "-Inf" }
    return Int64(exactly: self).map { String($0) } ?? description
  }
}
