import Codec
import ConsulAPI
import Testing

@testable import Agent

/// From `consul` blocks, flags and the environment to clusters.
@Suite struct ConsulSectionTests {
  private func clusters(_ given: JSONObject, _ environment: [String: String] = [:]) throws -> [ConsulConfiguration] {
    var object = given
    try ConsulSection.resolve(&object) { environment[$0] }
    return try JSON.decode(AgentConfiguration.self, from: JSON.encode(object)).consuls
  }

  @Test func onlyABlockAFlagOrTheAddressVariableTurnsConsulOn() throws {
    #expect(try clusters([:], ["CONSUL_HTTP_TOKEN": "t"]).isEmpty)
    #expect(try clusters(["Consuls": [["Enabled": false]]], ["CONSUL_HTTP_ADDR": "a:1"]).isEmpty)
    #expect(try clusters(["Consuls": [[:]]]).map(\.address) == ["127.0.0.1:8500"])
    #expect(try clusters([:], ["CONSUL_HTTP_ADDR": "a:1"]).map(\.address) == ["a:1"])
    #expect(try clusters(try AgentFlags.overlay(["consul-address": ["b:2"]])).map(\.address) == ["b:2"])
  }

  @Test func blocksOfOneClusterAreMergedOverItsEnvironment() throws {
    let blocks: JSONValue = [
      ["Addr": "file:1", "Token": ""], ["AutoAdvertise": false], ["Name": "east", "Addr": "east:1"],
    ]
    let environment = ["CONSUL_HTTP_ADDR": "env:1", "CONSUL_HTTP_TOKEN": "own", "CONSUL_HTTP_TOKEN_east": "eastern"]
    let found = try clusters(["Consuls": blocks], environment)
    #expect(
      found.map { "\($0.name) \($0.address) \($0.token) \($0.advertises)" } == [
        "default file:1 own false", "east east:1 eastern true",
      ])
  }

  @Test func optionsWithoutEffectAreNamed() throws {
    var object: JSONObject = [
      "Consuls": [["GRPCAddr": "a:1", "UseIdentity": true, "adress": "b:2", "Timeout": "0s", "Token": "t"]]
    ]
    try ConsulSection.resolve(&object) { _ in nil }
    #expect(ConsulSection.unusedOptions(in: object).sorted() == ["consul.adress", "consul.use_identity"])
    #expect(try clusters(object).map(\.timeout) == ["5s"])
  }

  @Test func emptyFieldsAreNotSent() {
    var (service, check) = (ConsulRegistration(), ConsulCheckDefinition())
    (service.name, check.tcp) = ("web", ConsulAddress(parsing: "::1", defaultPort: 80).authority)
    service.checks = [check]
    #expect(JSON.text(service) == #"{"Name":"web","Checks":[{"TCP":"[::1]:80"}]}"#)
  }
}
