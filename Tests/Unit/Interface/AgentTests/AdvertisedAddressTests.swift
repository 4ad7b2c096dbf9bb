import ClientConfig
import Codec
import Testing

@testable import Agent

/// Where others are told to find this agent.
@Suite struct AdvertisedAddressTests {
  @Test(arguments: [("10.0.0.1", "10.0.0.1"), ("fd00::1", "[fd00::1]")])
  func areWrittenAsInAURL(host: String, shown: String) throws {
    let text = "data_dir = \"/d\"\nbind_addr = \"\(host)\"\nclient {\n  enabled = true\n}"
    let settings = Settings(try configuration(try parse(text)), isDevelopment: false, version: "1")
    let client = settings.client(
      stateDirectory: "/d", allocationDirectory: "/d", servers: [], httpPort: 4646, supervisorPath: "")
    #expect(client.httpAddress == "\(shown):4646")
    #expect(settings.advertisedRPC(port: 4647) == "\(shown):4647")
  }

  @Test(arguments: [
    ("advertise {\n  http = \"192.0.2.7:8080\"\n  rpc = \"192.0.2.8\"\n}", "192.0.2.7:8080", "192.0.2.8:4647"),
    ("advertise {\n  http = \"fd00::7\"\n}", "[fd00::7]:4646", "10.0.0.1:4647"),
    ("addresses {\n  http = \"127.0.0.1\"\n  rpc = \"10.0.0.2\"\n}", "127.0.0.1:4646", "10.0.0.2:4647"),
    ("addresses {\n  http = \"0.0.0.0\"\n}", "10.0.0.1:4646", "10.0.0.1:4647"),
  ])
  func areWhatTheConfigurationTells(text: String, http: String, rpc: String) throws {
    let text = "data_dir = \"/d\"\nbind_addr = \"10.0.0.1\"\nclient {\n  enabled = true\n}\n" + text
    let settings = Settings(try configuration(try parse(text)), isDevelopment: false, version: "1")
    let client = settings.client(
      stateDirectory: "/d", allocationDirectory: "/d", servers: [], httpPort: 4646, supervisorPath: "")
    #expect(client.httpAddress == http)
    #expect(settings.advertisedRPC(port: 4647) == rpc)
  }
}
