internal import ClientConfig
internal import Linux
internal import Log
internal import LogForwarding
internal import Telemetry

extension LogForwarder {
  /// Forwards the output of tasks to the `log_sink` blocks. Nil without any; what earlier ones left is removed then. Blocks.
  static func make(_ configuration: ClientConfiguration, log: Logger) -> LogForwarder? {
    // Beside the allocations, because the backlog is made of hard links to their files where possible.
    let directory: String = configuration.allocationDirectory + "/.log-sinks"
    if !configuration.logSinks.isEmpty {
      return LogForwarder(sinks: configuration.logSinks, directory: directory, log: log)
    }
    // What stays takes disk space and has no other effect.
    try? Files.removeTree(directory)
    return nil
  }

  /// Keeps the sinks' series in the metrics for as long as the result lives.
  func collectMetrics() -> MetricCollection {
    Metrics.collect { [self] readings in
      for (name, figures) in statistics { Self.add(figures, of: name, to: &readings) }
    }
  }

  private static func add(_ figures: LogSinkStatistics, of sink: String, to readings: inout MetricReadings) {
    let labels: MetricLabels = ["sink": sink]
    readings.counter("client.log_sink.forwarded_lines", Double(figures.forwardedLines), labels)
    readings.counter("client.log_sink.forwarded_bytes", Double(figures.forwardedBytes), labels)
    for reason in DropReason.allCases {
      let bytes: Int64 = figures.droppedBytes[reason] ?? 0
      readings.counter("client.log_sink.dropped_bytes", Double(bytes), ["sink": sink, "reason": reason.rawValue])
    }
    readings.counter("client.log_sink.failures", Double(figures.failures), labels)
    readings.gauge("client.log_sink.pending_bytes", Double(figures.pendingBytes), labels)
    readings.gauge("client.log_sink.up", figures.isUp ? 1 : 0, labels)
  }
}
