import Codec
import Glibc
import HTTP
import Linux
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct AutoJoinTests {
  private static func join(_ entry: String, more: String = "") -> String {
    "server_join {\n retry_join = [\"\(entry)\"]\n retry_interval = \"200ms\"\n \(more)\n}"
  }

  /// An EC2 instance's metadata service, and an EC2 API that lists 127.0.0.1.
  private static func ec2(_ scratch: Scratch) throws -> [String: String] {
    let files = [
      "/": "<DescribeInstancesResponse><reservationSet><item><instancesSet><item><privateIpAddress>127.0.0.1"
        + "</privateIpAddress></item></instancesSet></item></reservationSet></DescribeInstancesResponse>",
      "/latest/meta-data/placement/region": "eu-west-1", "/latest/meta-data/instance-id": "i-1",
      "/latest/meta-data/instance-type": "t3.small",
    ]
    let address = try FileServer(scratch, files.mapValues { Array($0.utf8) }).address
    try scratch.write("sys_vendor", "Amazon EC2\n")
    return ["SERAI_DMI_DIR": scratch.folder, "AWS_EC2_METADATA_SERVICE_ENDPOINT": address, "AWS_ENDPOINT_URL": address]
  }

  @Test func serversAndAClientFindEachOther() async throws {
    try await Scratch.with { scratch in
      let cloud = try Self.ec2(scratch)
      let aws = "provider=aws tag_key=a tag_value=b access_key_id=id secret_access_key=s3cret"
      let one = try Agent(
        scratch, .server, label: "s1", serverSettings: Self.join("exec=cat \(scratch.folder)/list"), expect: 3)
      let two = try Agent(scratch, .server, label: "s2", expect: 3)
      let three = try Agent(
        scratch, .server, label: "s3", serverSettings: Self.join("\(aws) port=\(two.serfPort)"), expect: 3,
        environment: cloud)
      let client = try Agent(
        scratch, .clientOf([]), label: "client", clientSettings: Self.join("\(aws) port=\(one.rpcPort)"),
        environment: cloud)
      for agent in [one, two, three, client] { try agent.launch() }
      try await until("the program's error is logged") { one.logText.contains("exec=cat: it ended with exit code 1") }
      // A server that has found only itself goes on looking.
      try scratch.write("list", one.serfAddress)
      try await until("s1 has found itself") { one.logText.contains("joined the gossip pool") }
      try scratch.write("list", "\(one.serfAddress)\n\(two.serfAddress)\n")
      for agent in [one, client] { try await agent.waitUntilHealthy() }
      let status = try await one.succeeds("server", "status")
      #expect(status.split(separator: "\n").count { $0.contains("alive") } == 3, "\(status)")

      let id = try await eventually("the client is registered") {
        try await one.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue
      }
      let node = try await one.get("/v1/node/\(id)")
      #expect(node["Attributes"]?["platform.aws.instance-type"] == "t3.small" && node["Links"]?["aws.ec2"] != nil)
      for agent in [three, client] {
        let shown = try await agent.request(.get, "/v1/agent/self").text + agent.logText
        #expect(shown.contains("tag_key=a") && !shown.contains("s3cret"))
      }
    }
  }

  @Test func aSourceThatListsNobodyCountsForRetryMax() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, serverSettings: Self.join("exec=true", more: "retry_max = 2"), expect: 3)
      try server.launch()
      #expect(try await server.waitForEnd().exitCode == 1)
      #expect(server.logText.contains("exec=true: it lists no servers"), "\(server.logText)")
    }
  }

  @Test func aFingerprinterCanBeRequiredOrDenied() async throws {
    try await Scratch.with { scratch in
      let cloud = try Self.ec2(scratch)
      let required = try Agent(
        scratch, .both, label: "required", clientSettings: "fingerprint \"env_gce\" { exit_on_failure = true }",
        environment: cloud)
      try required.launch()
      #expect(try await required.waitForEnd().exitCode == 1)
      #expect(required.logText.contains("env_gce has exit_on_failure"), "\(required.logText)")
      let denied = try Agent(
        scratch, .both, clientSettings: "options = { \"fingerprint.denylist\" = \"env_aws\" }", environment: cloud)
      try await denied.start()
      let node = try await denied.succeeds("node", "status", "-self", "-verbose")
      #expect(node.contains("kernel.name") && !node.contains("platform.aws"))
    }
  }

  @Test func aNameReachesTheAddressThatAnswers() async throws {
    try await Scratch.with { scratch in
      let network = try await TunnelNetwork(scratch, 4)
      network.part([2, 3], from: [1])
      let lines = [1, 4].map { "\(network.address(of: $0)) servers.test\n" }.joined()
      let hosts = try scratch.write("hosts", lines)
      let launcher = [
        "/usr/bin/unshare", "-m", "/bin/sh", "-c", "mount --bind \(hosts) /etc/hosts && exec \"$@\"", "sh",
      ]
      let first = try Agent(scratch, .server, label: "s1", expect: 2, on: .init(network, 4))
      let second = try Agent(
        scratch, .server, label: "s2", serverSettings: Self.join("servers.test:\(first.serfPort)"), expect: 2,
        on: .init(network, 3), launcher: launcher)
      // The resolver puts the address that shares the longest prefix with the client's first: the silent one.
      let client = try Agent(
        scratch, .clientOf([]), label: "client", clientSettings: Self.join("servers.test:\(first.rpcPort)"),
        on: .init(network, 2), launcher: launcher)
      for agent in [first, second, client] { try agent.launch() }
      try await until("the client is registered", orSay: { client.logText }) { client.logText.contains(" registered") }
    }
  }
}
