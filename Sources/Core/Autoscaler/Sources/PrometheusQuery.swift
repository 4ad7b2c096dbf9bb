public import Codec

/// A PromQL query: what to send to Prometheus's HTTP API, and what its answer means.
public struct PrometheusQuery: Sendable, Equatable {
  /// The label of the `apm` block.
  public let source: String
  let text: String
  /// Nil for an instant query.
  let window: Nanoseconds?
  let offset: Nanoseconds

  /// In seconds: one, unless that makes more than the 11,000 points that Prometheus allows.
  private var step: Int64 { seconds(window ?? .zero) / 10_000 + 1 }

  private func seconds(_ duration: Nanoseconds) -> Int64 { duration.count / 1_000_000_000 }
  private func end(_ now: Timestamp) -> Int64 { now.nanoseconds / 1_000_000_000 - seconds(offset) }

  /// The path and parameters of the request.
  public func request(at now: Timestamp) -> (path: String, parameters: [(name: String, value: String)]) {
    guard let window else { return ("/api/v1/query", [("query", text), ("time", "\(end(now))")]) }
    let start: Int64 = end(now) - seconds(window) / step * step
    return (
      "/api/v1/query_range", [("query", text), ("start", "\(start)"), ("end", "\(end(now))"), ("step", "\(step)")]
    )
  }

  /// Reads the answer to `request(at: now)`.
  public func reading(status: Int, body: [UInt8], at now: Timestamp) -> Reading {
    let answer: JSONValue? = try? JSON.decode(JSONValue.self, from: body)
    guard let data = answer?["data"], answer?["status"] == "success", let result = data["result"]?.arrayValue else {
      let why: String = answer?["error"]?.stringValue ?? String(decoding: body.prefix(100), as: UTF8.self)
      return .failed("\(source) answered \(status): \(why.unicodeScalars.prefix(300).map(String.init).joined())")
    }
    let series: [[JSONValue]] =
      data["resultType"] == "scalar"
      ? [[.array(result)]] : result.map { $0["values"]?.arrayValue ?? $0["value"].map { [$0] } ?? [] }
    var points: [[(time: Double, value: Double)]] = []
    for pairs in series {
      let read: [(time: Double, value: Double)] = pairs.compactMap(Self.point)
      guard read.count == pairs.count else { return .failed("\(source) answered with values that are not numbers") }
      points.append(read)
    }
    guard let newest = points.compactMap(\.last?.time).max() else { return .missing("the query returned no series") }
    // Compatible servers align their steps, so the last point need not be at the very end.
    let oldestCurrent: Double = Double(end(now)) - Double(max(5, 2 * step))
    guard newest >= oldestCurrent else {
      return .missing("the data is stale: the last value is \(Decision.text(Double(end(now)) - newest))s old")
    }
    // A series that has ended within the window, as after a change of a label, does not make the query ambiguous.
    let current = points.filter { $0.last?.time == newest }
    guard current.count == 1 else {
      return .failed("the query returned \(current.count) series: reduce them to one, for example with sum() or avg()")
    }
    return .values(current[0].map(\.value))
  }

  private static func point(_ pair: JSONValue) -> (time: Double, value: Double)? {
    guard let pair = pair.arrayValue, pair.count == 2, let time = pair[0].doubleValue,
      let value = pair[1].stringValue.flatMap({ Double($0) })
    else { return nil }
    return (time, value)
  }
}
