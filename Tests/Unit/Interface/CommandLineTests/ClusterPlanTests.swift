import Testing

@testable import CommandLine

@Suite struct ClusterPlanTests {
  @Test func aMachineInBothListsHasOneAgentWithBothRoles() throws {
    let plan = try ClusterPlan(
      servers: ["a=10.0.0.1, b.example.net", "fd00::3"], clients: ["a", "fd00::3", "10.0.0.4"])
    #expect(plan.hosts.map(\.name) == ["a", "b.example.net", "fd00-3", "10.0.0.4"])
    #expect(plan.hosts.map(\.isServer) == [true, true, true, false])
    #expect(plan.hosts.map(\.isClient) == [true, false, true, true])
    let client = plan.configuration(
      of: plan.hosts[3], datacenter: "dc1", directory: "/c", dataDirectory: "/d", gossipKey: "secret")
    #expect(client.contains(#"servers = ["10.0.0.1:4647", "b.example.net:4647", "[fd00::3]:4647"]"#))
    #expect(!client.contains("secret"))
  }

  @Test(arguments: [
    [""], ["10.0.0.1,"], ["10.0.0.1:4647"], ["10.0.0.256"], ["0.0.0.0"], ["../x=10.0.0.1"], ["ca=10.0.0.1"], ["a\"b"],
    ["10.0.0.1", "10.0.0.1"], ["a=10.0.0.1", "a=10.0.0.2"], ["a=10.0.0.1", "b=10.0.0.1"], ["127.0.0.1", "10.0.0.2"], [],
  ]) func mistakesAreRefused(servers: [String]) {
    #expect(throws: UsageError.self) { try ClusterPlan(servers: servers, clients: servers.isEmpty ? ["10.0.0.9"] : []) }
  }
}
