internal import Codec
internal import Telemetry

/// The `telemetry` block. Unlike in Nomad, what is published needs no switch to turn it on.
struct TelemetrySection: Record {
  var disableHostname: Bool = false
  var useNodeName: Bool = false
  var collectionInterval: String = "1s"
  var inMemoryInterval: Nanoseconds = .seconds(10)
  var inMemoryRetention: Nanoseconds = .minutes(1)
  var publishAllocationMetrics: Bool = true
  var publishNodeMetrics: Bool = true
  var prometheusMetrics: Bool = true
  var includeAllocMetadata: Bool = false
  var allowedMetadataKeys: [String] = []
  var prefixFilter: [String] = []
  var filterDefault: Bool = true
  var disableDispatchedJobSummaries: Bool = false
  var disableRateLabels: Bool = false
  var disableHookMetrics: Bool = false
  var statsdAddress: String = ""
  var statsiteAddress: String = ""
  var datadogAddress: String = ""
  var datadogTags: [String] = []

  /// Shorter intervals would keep a core busy.
  private static let shortestInterval: Int64 = 100_000_000

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "DisableHostname", &disableHostname)
    v.field(2, "UseNodeName", &useNodeName)
    v.field(3, "CollectionInterval", &collectionInterval)
    v.field(4, "InMemoryCollectionInterval", &inMemoryInterval)
    v.field(5, "InMemoryRetentionPeriod", &inMemoryRetention)
    v.field(6, "PublishAllocationMetrics", &publishAllocationMetrics)
    v.field(7, "PublishNodeMetrics", &publishNodeMetrics)
    v.field(8, "PrometheusMetrics", &prometheusMetrics)
    v.field(9, "IncludeAllocMetadataInMetrics", &includeAllocMetadata)
    v.field(10, "AllowedMetadataKeysInMetrics", &allowedMetadataKeys)
    v.field(11, "PrefixFilter", &prefixFilter)
    v.field(12, "FilterDefault", &filterDefault)
    v.field(13, "DisableDispatchedJobSummaryMetrics", &disableDispatchedJobSummaries)
    v.field(14, "DisableRPCRateMetricsLabels", &disableRateLabels)
    v.field(15, "DisableAllocationHookMetrics", &disableHookMetrics)
    v.field(16, "StatsdAddr", &statsdAddress)
    v.field(17, "StatsiteAddr", &statsiteAddress)
    v.field(18, "DataDogAddr", &datadogAddress)
    v.field(19, "DataDogTags", &datadogTags, .emptyCollection)
  }

  var problems: [String] {
    var problems: [String] = []
    if !collectionInterval.isEmpty, Nanoseconds(parsing: collectionInterval).map({ $0 < .zero }) ?? true {
      problems.append("collection_interval: \"\(collectionInterval)\" is not a duration such as 10s")
    }
    for (name, span) in [("collection_interval", inMemoryInterval), ("retention_period", inMemoryRetention)]
    where span < .zero {
      problems.append("in_memory_\(name): \(span) is negative: write a duration such as \"10s\"")
    }
    for rule in prefixFilter where PrefixFilter(rules: [rule], allowsOthers: true) == nil {
      problems.append("prefix_filter: \"\(rule)\" must begin with + to allow a prefix, or with - to block it")
    }
    for tag in datadogTags where tag.isEmpty || tag.utf8.contains(where: { $0 < 0x20 || "|,".utf8.contains($0) }) {
      problems.append("datadog_tags: \(tag.debugDescription) is not a tag such as \"env:prod\", without commas or bars")
    }
    do throws(ConfigurationError) { _ = try targets() } catch { problems.append("\(error)") }
    return problems.map { "telemetry." + $0 }
  }

  /// Where metrics are pushed.
  func targets() throws(ConfigurationError) -> [StatsdTarget] {
    var targets: [StatsdTarget] = []
    for (option, address, isStream, dialect) in [
      ("statsd_address", statsdAddress, false, StatsdEncoder.Dialect.statsd),
      ("statsite_address", statsiteAddress, true, .statsd),
      ("datadog_address", datadogAddress, false, .dogStatsd(tags: datadogTags)),
    ] where !address.isEmpty {
      targets.append(try StatsdTarget(option: option, address: address, isStream: isStream, dialect: dialect))
    }
    return targets
  }

  func options(hostName: String, nodeName: String) -> TelemetryOptions {
    var options = TelemetryOptions()
    options.host = useNodeName ? nodeName : disableHostname ? nil : hostName
    options.filter = PrefixFilter(rules: prefixFilter, allowsOthers: filterDefault) ?? PrefixFilter()
    if let interval = Nanoseconds(parsing: collectionInterval), interval > .zero {
      options.collectionInterval = max(interval.count, Self.shortestInterval)
    }
    options.servesPrometheus = prometheusMetrics
    options.publishesNode = publishNodeMetrics
    options.publishesAllocations = publishAllocationMetrics
    options.publishesHooks = !disableHookMetrics
    options.publishesDispatchedJobs = !disableDispatchedJobSummaries
    options.labelsCallers = !disableRateLabels
    options.metaKeys = includeAllocMetadata ? allowedMetadataKeys : nil
    return options
  }

  /// Sets how this process aggregates, before anything is recorded.
  func applyAggregation() {
    if inMemoryInterval > .zero { Aggregation.interval = max(inMemoryInterval.count, Self.shortestInterval) }
    if inMemoryRetention > .zero { Aggregation.retention = inMemoryRetention.count }
    Aggregation.keepsUnsentSamples = !(statsdAddress + statsiteAddress + datadogAddress).isEmpty
  }
}
