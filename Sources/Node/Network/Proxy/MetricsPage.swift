internal import ProxyConfig

/// The proxy's metrics in Prometheus' text format.
enum MetricsPage {
  static func response(_ report: ProxyReport) -> [UInt8] {
    var text: String = ""
    let families = Dictionary(grouping: report.routes.flatMap(\.samples), by: \.name)
    for (family, samples) in families.sorted(by: { $0.key < $1.key }) {
      let isGauge: Bool = samples.contains(where: \.isGauge)
      let name: String = "serai_proxy_\(family)\(isGauge ? "" : "_total")"
      text += "# TYPE \(name) \(isGauge ? "gauge" : "counter")\n"
      for sample in samples {
        let labels: [String] = sample.labels.sorted { $0.key < $1.key }.map { "\($0.key)=\"\(escaped($0.value))\"" }
        text += "\(name){\(labels.joined(separator: ","))} \(sample.value)\n"
      }
    }
    return plainResponse("200 OK", text)
  }

  private static func escaped(_ value: String) -> String {
    value.unicodeScalars.map { $0 == "\n" ? "\\n" : $0 == "\"" || $0 == "\\" ? "\\\($0)" : String($0) }.joined()
  }
}
