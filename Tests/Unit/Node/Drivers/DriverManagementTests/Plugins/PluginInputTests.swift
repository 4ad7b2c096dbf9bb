import Codec
import GRPC
import HCL
import Isolation
import TestKit
import Testing

@testable import DriverManagement

private func object(_ members: [String: Spec]) -> Spec {
  Spec(object: ObjectSpec(members: members.sorted { $0.key < $1.key }.map { Entry(key: $0.key, value: $0.value) }))
}

private func option(_ type: String, required: Bool = false) -> Spec {
  Spec(attribute: AttributeSpec(type: type, isRequired: required))
}

private let rule = object([
  "path": option("string", required: true),
  "weight": Spec(
    fallback: DefaultSpec(primary: [option("number")], fallback: [Spec(literal: Scalar(value: "max(1, 2)"))])),
])
private let schema = object([
  "tags": option("list(string)"), "labels": option("list(map(string))"), "env": option("map(number)"),
  "limits": Spec(blockAttributes: AttributeSpec(type: "number")), "main": Spec(block: BlockSpec(nested: [rule])),
  "rule": Spec(blockSet: BlockListSpec(maximum: 2, nested: [rule])),
  "named": Spec(blockMap: BlockMapSpec(labels: ["name"], nested: [rule])),
])

@Suite struct PluginInputTests {
  @Test func aConfigurationIsConvertedAndCompleted() throws {
    let config: JSONObject = [
      "tags": ["a", 7], "labels": ["a": true], "env": [["x": "1"]], "limits": [["files": "64"]],
      "rule": [["path": "/a"], ["path": "/a", "weight": 2]], "named": [["x": [["path": "/x", "weight": 0.5]]]],
    ]
    #expect(
      JSONText.encode(try SpecDecoder.decode(config, by: schema, path: ""))
        == #"{"env":{"x":1},"labels":[{"a":"true"}],"limits":{"files":64},"main":null,"#
        + #""named":{"x":{"path":"/x","weight":0.5}},"rule":[{"path":"/a","weight":2}],"tags":["a","7"]}"#)
  }

  @Test func mistakesAreNamed() {
    let cases: [(JSONObject, String)] = [
      (["tag": []], "no option \"tag\""), (["main": [[:]]], "\"main.path\" is required"),
      (["main": [["path": "a"], ["path": "b"]]], "only one \"main\""), (["main": 1], "must be a block"),
      (["limits": ["a": "many"]], "\"limits.a\" has a wrong value"), (["rule": [[:], [:], [:]]], "at most 2"),
      (["named": [["x": [["path": "a"]]], ["x": [["path": "b"]]]]], "exactly one \"named.x\""),
    ]
    for (config, expected) in cases {
      let error = #expect(throws: PluginError.self) { try SpecDecoder.encode(config, by: schema) }
      #expect(error?.description.contains(expected) == true, "\(String(describing: error))")
    }
  }

  @Test func messagePackHasTheSpecifiedBytes() {
    #expect(
      MessagePack.encode(.object(["a": .tuple([.null(), .true, .number(-1), .number(300)])]))
        == [0x81, 0xa1, 0x61, 0x94, 0xc0, 0xc3, 0xff, 0xd3, 0, 0, 0, 0, 0, 0, 1, 44])
    #expect(MessagePack.encode(.string(String(repeating: "x", count: 32))).prefix(3) == [0xda, 0, 32])
    #expect(MessagePack.encode(.string(String(repeating: "x", count: 65536))).prefix(5) == [0xdb, 0, 1, 0, 0])
  }

  @Test func onlyGRPCOnAUnixSocketIsAccepted() throws {
    #expect(try Handshake.socketPath(in: "1|2|unix|/run/a|grpc|") == "/run/a")
    for line in ["", "hello", "1|1|unix|/a|grpc", "1|2|tcp|127.0.0.1:1|grpc", "1|2|unix|/a|netrpc", "1|2|unix|/a"] {
      #expect(throws: PluginError.self) { try Handshake.socketPath(in: line) }
    }
  }

  @Test func percentagesBecomeCounters() {
    var counters = UsageCounters(since: 0)
    counters.advance(to: 1000, at: TaskUsage(cpu: CPUUsage(percent: 50)))
    counters.advance(to: 2000, at: TaskUsage(cpu: CPUUsage(system: .infinity, user: -1, percent: .nan)))
    #expect(counters.statistics.cpuNanoseconds == 500 && counters.statistics.cpuUserNanoseconds == 0)
  }

  @Test func aDamagedSchemaIsAnErrorOrAnotherSchema() {
    let whole = Protobuf.encode(schema)
    var random = SeededGenerator(seed: 37)
    var refused = 0
    for _ in 0..<500 {
      var bytes = whole
      bytes[random.below(bytes.count)] = UInt8(random.below(256))
      let config: JSONObject = ["tags": ["a"], "main": ["path": "p"]]
      if (try? SpecDecoder.encode(config, by: Protobuf.decode(Spec.self, from: bytes))) == nil { refused += 1 }
    }
    #expect((1..<500).contains(refused))
  }
}
