internal import API
internal import HTTP
internal import Log
internal import Telemetry

/// The agent's own series, and the pushing of all series. Both end when this is released.
final class AgentTelemetry: Sendable {
  private let collection: MetricCollection
  private let pushing: Task<Void, Never>?

  init(_ settings: Settings, api: API, http: HTTPServer, logger: Logger) throws(ConfigurationError) {
    collection = Metrics.collect { readings in
      readings.gauge("agent.http.connections", count: http.connectionCount)
      readings.counter("agent.http.exceeded", Double(http.refusedConnectionCount))
    }
    let targets: [StatsdTarget] = try settings.configuration.telemetry.targets()
    let interval: Int64 = settings.telemetry.collectionInterval
    pushing =
      targets.isEmpty
      ? nil : Task { await StatsdSink.push(to: targets, every: interval, logger: logger) { await api.metrics() } }
  }

  deinit { pushing?.cancel() }
}

extension Settings {
  var telemetry: TelemetryOptions { configuration.telemetry.options(hostName: Self.hostName(), nodeName: nodeName) }
}
