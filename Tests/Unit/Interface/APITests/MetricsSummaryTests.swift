import Codec
import Telemetry
import Testing

@testable import API

@Suite struct MetricsSummaryTests {
  @Test(arguments: [false, true]) func seriesAreSortedAndQuietOnesLeftOut(isPretty: Bool) throws {
    var readings = MetricReadings()
    readings.gauge("b", 1.5, ["z": "\"", "a": "1"])
    readings.gauge("a", 2)
    readings.gauge("b", 3, ["z": "2"])
    readings.counter("growing", 100, rate: 0)
    readings.add("quiet", CounterMetric())

    var writer = JSONWriter(pretty: isPretty)
    MetricsSummary(readings.all).write(to: &writer)
    let summary = try JSON.decode(JSONValue.self, from: writer.bytes())

    func text(_ key: String) -> String { JSON.text(summary[key] ?? .null, pretty: false) }
    let gauges: [String] = [
      #"{"Name":"a","Value":2,"Labels":{}}"#, #"{"Name":"b","Value":1.5,"Labels":{"a":"1","z":"\""}}"#,
      #"{"Name":"b","Value":3,"Labels":{"z":"2"}}"#,
    ]
    let counter = #"{"Name":"growing","Count":1,"Rate":0,"Sum":0,"Min":0,"Max":0,"Mean":0,"Stddev":0,"Labels":{}}"#
    #expect(text("Gauges") == "[\(gauges.joined(separator: ","))]")
    #expect(text("Counters") == "[\(counter)]")
    #expect(text("Points") == "[]" && text("Samples") == "[]")
  }
}
