/// Prometheus' text format, version 0.0.4: https://prometheus.io/docs/instrumenting/exposition_formats/
public enum PrometheusText {
  private static let quantiles: [Double] = [0.5, 0.9, 0.99]

  /// The series, sorted by name and labels. Timers are summaries.
  public static func encode(_ readings: [MetricReading]) -> String {
    var byName: [String: [MetricReading]] = [:]
    for reading in readings { byName[reading.name, default: []].append(reading) }
    var families: [String: [MetricReading]] = [:]
    for name in byName.keys.sorted() { families[identifier(name), default: []] += byName[name] ?? [] }
    var text: String = ""
    for (name, family) in families.sorted(by: { $0.key < $1.key }) {
      // Prometheus refuses a whole scrape in which a name has two types or a series appears twice.
      let type: String = self.type(of: family[0])
      text += "# HELP \(name) \(name)\n# TYPE \(name) \(type)\n"
      let series: [(labels: [UInt8], reading: MetricReading)] = family.filter { self.type(of: $0) == type }
        .map { (labelText($0.labels), $0) }.sorted { $0.labels.lexicographicallyPrecedes($1.labels) }
      for (place, (labels, reading)) in series.enumerated() where place == 0 || series[place - 1].labels != labels {
        append(reading, named: name, labels: String(decoding: labels, as: UTF8.self), to: &text)
      }
    }
    return text
  }

  private static func append(_ reading: MetricReading, named name: String, labels: String, to text: inout String) {
    let braced: String = labels.isEmpty ? "" : "{\(labels)}"
    switch reading.source {
    case .gauge(let value), .total(let value): text += "\(name)\(braced) \(value.metricText)\n"
    case .counter(let counter): text += "\(name)\(braced) \(counter.value)\n"
    case .timer(let timer):
      for (rank, value) in zip(quantiles, timer.quantiles(quantiles)) {
        text += "\(name){\(labels)\(labels.isEmpty ? "" : ",")quantile=\"\(rank)\"} \(value.metricText)\n"
      }
      let (count, sum) = timer.totals
      text += "\(name)_sum\(braced) \(sum.metricText)\n\(name)_count\(braced) \(count)\n"
    }
  }

  private static func type(of reading: MetricReading) -> String {
    switch reading.source {
    case .gauge: "gauge"
    case .total, .counter: "counter"
    case .timer: "summary"
    }
  }

  /// A valid name of a metric or a label: every other byte becomes an underscore.
  public static func identifier(_ name: String) -> String {
    let digits: ClosedRange<UInt8> = UInt8(ascii: "0")...UInt8(ascii: "9")
    let letters: ClosedRange<UInt8> = UInt8(ascii: "a")...UInt8(ascii: "z")
    let bytes: [UInt8] = name.utf8.map { digits.contains($0) || letters.contains($0 | 0x20) ? $0 : UInt8(ascii: "_") }
    return (bytes.first.map(digits.contains) ?? true ? "_" : "") + String(decoding: bytes, as: UTF8.self)
  }

  private static func labelText(_ labels: MetricLabels) -> [UInt8] {
    var text: String = ""
    for (name, value) in labels.sorted(by: { $0.key < $1.key }) {
      text += text.isEmpty ? "" : ","
      text += name
      text += "=\""
      text += escaped(value)
      text += "\""
    }
    return Array(text.utf8)
  }

  private static func escaped(_ value: String) -> String {
    if value.utf8.allSatisfy({ (0x20..<0x7F).contains($0) && $0 != 0x22 && $0 != 0x5C }) { return value }
    var text: String = ""
    // By scalar: CR LF is one Character, as is a quote with a combining mark.
    for scalar in value.unicodeScalars {
      switch scalar {
      case "\\": text += "\\\\"
      case "\"": text += "\\\""
      case "\n": text += "\\n"
      // The format has no escape for the other control characters: the value spells them out.
      case _ where scalar.properties.generalCategory == .control:
        text += "\\\\x" + String(scalar.value + 0x100, radix: 16).dropFirst()
      case "\u{2028}"..."\u{202e}", "\u{2066}"..."\u{2069}": text += "\\\\u" + String(scalar.value, radix: 16)
      default: text.unicodeScalars.append(scalar)
      }
    }
    return text
  }
}
