internal import Async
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
    return try await context.metricsAnswers.gathering.take {
      var readings: [MetricReading] = await context.metrics(showsCallers: request.allows(.agentRead))
      readings.removeAll { reading in
        // Not `map(request.sees)`, which would copy the request for each series.
        guard let namespace = reading.labels["namespace"] else { return false }
        return !request.sees(namespace)
      }

      let charge = try context.metricsAnswers.charge(series: readings.count)
      if isPrometheus { return prometheusResponse(prometheusText(readings), charge) }

      let summary = MetricsSummary(readings)
      return try request.json(headers: [:]) { writer in withExtendedLifetime(charge) { summary.write(to: &writer) } }
    }
  }
]

/// A long text is sent in pieces, so that its charge lasts until its reader has it.
private func prometheusResponse(_ text: String, _ charge: MetricsAnswers.Charge?) -> HTTPResponse {
  let headers: HTTPHeaders = ["Content-Type": "text/plain; version=0.0.4"]
  guard let charge else { return .text(text, headers: headers) }

  let bytes = Array(text.utf8)
  let pieceBytes = 64 << 10
  let longestRead: Duration = .seconds(120)
  let body = HTTPResponse.Body.stream { writer in
    defer { withExtendedLifetime(charge) {} }
    let isSent = try await withTimeout(longestRead) {
      for start in stride(from: 0, to: bytes.count, by: pieceBytes) {
        try await writer.write(Array(bytes[start...].prefix(pieceBytes)))
      }
      return true
    }
    guard isSent == true else { throw APIError(.serviceUnavailable, "the answer was read too slowly") }
  }

  var response = HTTPResponse(headers: headers, body: body)
  response.isDocument = true
  return response
}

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
