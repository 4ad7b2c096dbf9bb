internal import Client
internal import HTTP
internal import Membership
internal import Model
internal import Server
public import Telemetry

let metricsRoutes: [Route] = [
  Route([.get], "/v1/metrics", .agent, .anyone(seeing: .readJob)) { request, context in
    let isPrometheus: Bool = request.query["format"] == "prometheus"
    guard !isPrometheus || context.agent.telemetry.servesPrometheus else {
      throw APIError(HTTPStatus(415), "Prometheus is not enabled: set telemetry { prometheus_metrics = true }")
    }
    var readings: [MetricReading] = await context.metrics(showsCallers: request.allows(.agentRead))
    readings.removeAll { reading in
      // Not `map(request.sees)`, which would copy the request for each series.
      guard let namespace = reading.labels["namespace"] else { return false }
      return !request.sees(namespace)
    }
    guard isPrometheus else { return try request.json(MetricsSummary(readings)) }
    return .text(prometheusText(readings), headers: ["Content-Type": "text/plain; version=0.0.4"])
  }
]

private func prometheusText(_ readings: [MetricReading]) -> String {
  PrometheusText.encode(readings + ProcessMetrics.standard().all)
}

extension API {
  /// All series of this agent, with their full names and labels.
  public func metrics() async -> [MetricReading] { await context.metrics(showsCallers: true) }

  /// The same in Prometheus' text format.
  public func metricsText() async -> String { prometheusText(await metrics()) }
}

extension APIContext {
  /// - Parameter showsCallers: whether request rates may name tokens and allocations.
  fileprivate func metrics(showsCallers: Bool) async -> [MetricReading] {
    let options: TelemetryOptions = agent.telemetry
    var readings: MetricReadings = await Metrics.read()
    ProcessMetrics.addRuntime(to: &readings)
    for (kind, seconds) in agent.certificateSecondsLeft {
      readings.gauge("agent.tls.\(kind).expiration_seconds", count: seconds)
    }
    if showsCallers, options.labelsCallers { RequestMetrics.splitByCaller(&readings) }
    await server?.metrics.addMetrics(to: &readings, options)
    membership?.addMetrics(to: &readings)
    if let client { readings.all += await client.readMetrics(options).all }
    return readings.published(options, node: await client?.metricLabels ?? [:])
  }
}

extension MetricsSummary {
  /// The current gauges, and the counters and samples of the last interval.
  fileprivate init(_ readings: [MetricReading]) {
    self.init()
    timestamp = "\(wallClock())"
    let now: Int64 = Metrics.now
    for reading in readings.sorted(by: { $0.name < $1.name }) {
      switch reading.source {
      case .total where reading.rate != nil:
        counters += Self.values(of: reading, Statistics((reading.rate ?? 0) * Double(Aggregation.interval) / 1e9))
      case .gauge(let value), .total(let value):
        var gauge = GaugeValue()
        (gauge.name, gauge.labels, gauge.value) = (reading.name, reading.labels, value)
        gauges.append(gauge)
      case .counter(let counter): counters += Self.values(of: reading, counter.lastInterval(at: now))
      case .timer(let timer): samples += Self.values(of: reading, timer.lastInterval(at: now))
      }
    }
  }

  /// None for a series that was quiet.
  private static func values(of reading: MetricReading, _ statistics: Statistics) -> [SampledValue] {
    guard statistics.count > 0 else { return [] }
    var value = SampledValue()
    (value.name, value.labels, value.count, value.sum) = (
      reading.name, reading.labels, statistics.count, statistics.sum
    )
    (value.min, value.max, value.mean) = (statistics.minimum, statistics.maximum, statistics.mean)
    value.stddev = statistics.standardDeviation
    value.rate = statistics.sum / (Double(Aggregation.interval) / 1e9)
    return [value]
  }
}
