internal import Codec
internal import Drivers
internal import Linux
internal import Log
internal import LogForwarding
internal import Model
internal import Telemetry

/// Forwards the output of tasks to the `log_sink` blocks of the configuration.
extension Client {
  /// Beside the allocations, because the backlog is made of hard links to their files.
  private var logForwardingDirectory: String { configuration.allocationDirectory + "/.log-sinks" }

  /// Nil without sinks; what earlier ones left is removed then.
  func makeLogForwarder() async -> LogForwarder? {
    let (sinks, directory, log) = (configuration.logSinks, logForwardingDirectory, log)
    return await work.run { () throws(Never) in
      if !sinks.isEmpty { return LogForwarder(sinks: sinks, directory: directory, log: log) }
      // What stays takes disk space and has no other effect.
      try? Files.removeTree(directory)
      return nil
    }
  }

  /// Call when the allocations of an earlier agent are restored.
  func startLogForwarder() async throws(ClientError) {
    guard let forwarder = context?.logForwarder else { return }
    do throws(SystemError) {
      try await work.run { () throws(SystemError) in try forwarder.start() }
    } catch {
      throw ClientError(.system, "start forwarding logs: \(error)")
    }
    logSinkMetrics = Metrics.collect { readings in
      for (name, figures) in forwarder.statistics { Self.add(figures, of: name, to: &readings) }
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

  func stopLogForwarder() async {
    guard let forwarder = context?.logForwarder else { return }
    await work.run { () throws(Never) in forwarder.stop(within: 2_000_000_000) }
  }
}

extension AllocationRunner {
  /// - Parameter isRestored: an earlier agent ran the allocation.
  func forwardLogs(isRestored: Bool) {
    guard let forwarder = context.logForwarder else { return }
    var source = LogSource()
    source.allocation = id.description
    source.directory = directory.path
    for task in plan.group.tasks {
      source.tasks[task.name] = Int64(plan.logs(of: task, directory: directory).maxFileBytes)
    }
    source.labels = [
      "namespace": allocation.namespace, "job": allocation.jobID, "group": allocation.taskGroup,
      "node": context.nodeValues["node.unique.name"] ?? allocation.nodeName, "node_id": allocation.nodeID.description,
    ]
    if let parent = allocation.job?.parentID, !parent.isEmpty { source.labels["parent_job"] = parent }
    forwarder.add(source, isRestored: isRestored)
  }
}
