/// Prometheus' text format, version 0.0.4: https://prometheus.io/docs/instrumenting/exposition_formats/
public enum PrometheusText {
  private static let quantiles: [Double] = [0.5, 0.9, 0.99]
  /// Bytes for the braces and the value. Growing a text of many megabytes would copy it several times.
  private static let usualRestOfLine: Int = 16

  /// A series with its labels as they stand between the braces.
  private struct Sample {
    let labels: [UInt8]
    let source: MetricReading.Source
  }

  /// The series, sorted by name and labels. Timers are summaries.
  public static func encode(_ readings: [MetricReading]) -> String {
    var labelTexts: LastLabels<[UInt8]> = .init()
    var byName: [String: [Sample]] = [:]
    var length: Int = 0
    for reading in readings {
      let labels: [UInt8] = labelTexts.value(for: reading.labels, orMake: labelText)
      length += reading.name.utf8.count + labels.count + usualRestOfLine
      byName[reading.name, default: []].append(Sample(labels: labels, source: reading.source))
    }

    var families: [String: [Sample]] = [:]
    for name in byName.keys.sorted() { families[identifier(name), default: []] += byName[name] ?? [] }

    var text: [UInt8] = []
    text.reserveCapacity(length)
    for (name, family) in families.sorted(by: { $0.key < $1.key }) {
      // Prometheus refuses a whole scrape in which a name has two types or a series appears twice.
      let type: String = self.type(of: family[0].source)
      let series: [Sample] = family.filter { self.type(of: $0.source) == type }
        .sorted { $0.labels.lexicographicallyPrecedes($1.labels) }

      text += "# HELP \(name) \(name)\n# TYPE \(name) \(type)\n".utf8
      for place in series.indices where place == 0 || series[place - 1].labels != series[place].labels {
        append(series[place], named: name, to: &text)
      }
    }
    return String(decoding: text, as: UTF8.self)
  }

  private static func append(_ sample: Sample, named name: String, to text: inout [UInt8]) {
    switch sample.source {
    case .gauge(let value), .total(let value): appendLine(name, sample.labels, value.metricText, to: &text)
    case .counter(let counter): appendLine(name, sample.labels, String(counter.value), to: &text)
    case .timer(let timer):
      for (rank, value) in zip(quantiles, timer.quantiles(quantiles)) {
        let quantile: String = "\(sample.labels.isEmpty ? "" : ",")quantile=\"\(rank)\""
        appendLine(name, sample.labels + quantile.utf8, value.metricText, to: &text)
      }
      let (count, sum) = timer.totals
      appendLine(name + "_sum", sample.labels, sum.metricText, to: &text)
      appendLine(name + "_count", sample.labels, String(count), to: &text)
    }
  }

  private static func appendLine(_ name: String, _ labels: [UInt8], _ value: String, to text: inout [UInt8]) {
    text += name.utf8
    if !labels.isEmpty {
      text.append(UInt8(ascii: "{"))
      text += labels
      text.append(UInt8(ascii: "}"))
    }
    text.append(UInt8(ascii: " "))
    text += value.utf8
    text.append(UInt8(ascii: "\n"))
  }

  private static func type(of source: MetricReading.Source) -> String {
    switch source {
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
    var text: [UInt8] = []
    for (name, value) in labels.sorted(by: { $0.key < $1.key }) {
      if !text.isEmpty { text.append(UInt8(ascii: ",")) }
      text += name.utf8
      text += "=\"".utf8
      text += escaped(value).utf8
      text.append(UInt8(ascii: "\""))
    }
    return text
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
