import Codec
import HTTP
import Linux

/// Debian's Prometheus, which `make test` unpacks.
enum Prometheus {
  static let server: String = Programs.packageFolder + "/.build/prometheus/usr/bin/prometheus"
  static let tool: String = Programs.packageFolder + "/.build/prometheus/usr/bin/promtool"
  static let rules: String = Programs.packageFolder + "/docs/examples/alerts.yml"
  static var isThere: Bool { Files.exists(tool) }
}

/// One answer of `/v1/metrics?format=prometheus`.
struct Scrape: Sendable {
  let text: String

  /// The lines of a series that have all of these labels, each written as `name="value"`.
  func lines(_ name: String, _ labels: [String] = []) -> [Substring] {
    text.split(separator: "\n").filter { line in
      (line.hasPrefix(name + "{") || line.hasPrefix(name + " ")) && labels.allSatisfy { line.contains($0) }
    }
  }

  /// The sum of their values; nil if there is none.
  func sum(_ name: String, _ labels: String...) -> Double? {
    let values = lines(name, labels).compactMap { $0.split(separator: " ").last.flatMap { Double($0) } }
    return values.isEmpty ? nil : values.reduce(0, +)
  }
}

extension Agent {
  func scrape() async throws -> Scrape {
    let answer = try await request(.get, "/v1/metrics?format=prometheus")
    guard answer.status == .ok else { throw Failure("GET /v1/metrics: \(answer)") }
    return Scrape(text: answer.text)
  }

  /// The first scrape that fulfils a condition.
  @discardableResult
  func scrape(until what: String, _ condition: (Scrape) -> Bool) async throws -> Scrape {
    try await eventually(what, every: .milliseconds(100), orSay: { (try? await self.scrape().text) ?? logText }) {
      let scrape = try await scrape()
      return condition(scrape) ? scrape : nil
    }
  }
}
