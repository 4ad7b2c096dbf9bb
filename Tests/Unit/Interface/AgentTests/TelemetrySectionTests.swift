import Codec
import Telemetry
import Testing

@testable import Agent

@Suite struct TelemetrySectionTests {
  @Test(arguments: [
    (#"{"StatsdAddr": "udp://host:8125"}"#, "telemetry.statsd_address"),
    (#"{"StatsdAddr": "unix:///run/statsd.sock"}"#, "telemetry.statsd_address"),
    (#"{"StatsiteAddr": "host:99999"}"#, "telemetry.statsite_address"),
    (#"{"DataDogAddr": ":"}"#, "telemetry.datadog_address"), (#"{"DataDogTags": ["a,b"]}"#, "telemetry.datadog_tags"),
    (#"{"PrefixFilter": ["nomad.raft"]}"#, "telemetry.prefix_filter"),
    (#"{"CollectionInterval": "often"}"#, "telemetry.collection_interval"),
    (#"{"InMemoryRetentionPeriod": -1}"#, "telemetry.in_memory_retention_period"),
  ])
  func mistakesAreNamed(_ json: String, _ option: String) throws {
    let problems = try JSON.decode(TelemetrySection.self, from: Array(json.utf8)).problems
    #expect(problems.count == 1 && problems[0].hasPrefix(option + ": "), "\(problems)")
  }

  @Test(arguments: ["[::1]:8125", "statsd.example", ":8125", "unix:///var/run/datadog/dsd.socket"])
  func addressesOfNomadAreTaken(_ address: String) throws {
    var section = TelemetrySection()
    section.datadogAddress = address
    #expect(try section.targets().count == 1)
  }

  @Test func theHostLabelFollowsItsTwoOptions() {
    var section = TelemetrySection()
    #expect(section.options(hostName: "h", nodeName: "n").host == "h")
    section.disableHostname = true
    #expect(section.options(hostName: "h", nodeName: "n").host == nil)
    section.useNodeName = true
    #expect(section.options(hostName: "h", nodeName: "n").host == "n")
  }
}
