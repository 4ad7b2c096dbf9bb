import CNIPlugins
import Codec
import Linux
import Netlink
import Testing

/// Calls `serai-cni` as another runtime would.
@Suite(.enabled(if: TestHost.isAvailable, TestHost.requirement)) final class PluginConformanceTests {
  private static let libcni: String = processEnvironment()["SERAI_ORACLES", default: "/nonexistent"] + "/bin/cnirun"
  private let host: TestHost

  init() throws {
    host = try TestHost()
    try #require(try host.run(TestHost.program, ["install", host.folder + "/plugins"]).succeeded)
  }

  /// What the plugin printed. `config` is completed with a version, a name and the type.
  @discardableResult
  private func call(
    _ type: String, _ command: String, _ config: JSONValue = [:], id: String = "c1",
    _ variables: [String: String] = [:],
    from directory: String? = nil
  ) throws -> JSONValue {
    var full: JSONValue = ["cniVersion": "1.1.0", "name": "test", "type": .string(type)]
    for (key, value) in config.objectValue?.members ?? [] { full = full.setting(key, to: value) }
    let path = "\(host.folder)/netns/\(id)"
    if command == "ADD", isValidIdentifier(id), !Files.exists(path) { _ = try host.container(id) }
    let environment: [String: String] = [
      "CNI_COMMAND": command, "CNI_CONTAINERID": id, "CNI_NETNS": path, "CNI_IFNAME": "eth0",
      "CNI_PATH": host.folder + "/plugins",
    ]
    let outcome = try host.run(
      "\(directory ?? host.folder + "/plugins")/\(type)", environment: environment.merging(variables) { $1 },
      input: JSON.text(full))
    let output: JSONValue = outcome.output.isEmpty ? .null : try JSON.decode(JSONValue.self, from: outcome.output)
    #expect(outcome.succeeded == (output["code"] == nil), "\(excerpt(outcome.errors))")
    return output
  }

  private func ipam(_ members: JSONValue) -> JSONValue {
    members.setting("type", to: "host-local").setting("dataDir", to: .string(host.folder + "/leases"))
  }

  private func addresses(_ result: JSONValue) -> [String] {
    result["ips"]?.arrayValue?.compactMap { $0["address"]?.stringValue } ?? [JSON.text(result)]
  }

  @Test func everyPluginAnswersVersionAndReportsErrorCodes() throws {
    for type in PluginProgram.names {
      #expect(try call(type, "VERSION")["supportedVersions"] == ["0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"])
      #expect(try call(type, "DEL", id: "never-added") == .null)
      #expect(try call(type, "STATUS") == .null)
    }
    #expect(try call("bridge", "ADD", ["cniVersion": "2.0.0"])["code"] == 1)
    #expect(try call("bridge", "CHECK", ["cniVersion": "0.3.1"])["code"] == 1)
    #expect(try call("bridge", "GC", ["cniVersion": "1.0.0"])["code"] == 1)
    #expect(try call("bridge", "ADD", ["vlan": 5])["code"] == 2)
    #expect(try call("portmap", "ADD", ["backend": "nftables"])["code"] == 2)
    #expect(try call("bridge", "FROB")["code"] == 4)
    #expect(try call("bridge", "ADD", id: "a\"b")["code"] == 4)
    #expect(try call("bridge", "ADD", [:], ["CNI_IFNAME": ""])["msg"]?.stringValue?.contains("CNI_IFNAME") == true)
    #expect(try call("bridge", "ADD", [:], ["CNI_NETNS": "/nonexistent"])["code"] == 4)
    #expect(try call("bridge", "ADD", ["mtu": "large"])["code"] == 7)
    #expect(try call("bridge", "ADD", ["name": "../up"])["code"] == 7)
    #expect(try call("firewall", "ADD")["code"] == 7)
    #expect(try call("loopback", "DEL", [:], ["CNI_NETNS": "/proc/self/ns/net"])["code"] == 8)
    let garbage = try host.run(host.folder + "/plugins/bridge", environment: ["CNI_COMMAND": "ADD"], input: "{")
    #expect(try JSON.decode(JSONValue.self, from: garbage.output)["code"] == 6)
  }

  @Test func installRefusesToReplaceOtherPlugins() throws {
    try host.write("other", to: "theirs/portmap")
    #expect(try !host.run(TestHost.program, ["install", host.folder + "/theirs"]).succeeded)
    #expect(try host.shell("ls \(host.folder)/theirs") == "portmap\n")
    #expect(try host.run(TestHost.program, ["install", host.folder + "/plugins"]).succeeded)
  }

  @Test func hostLocalGoesRoundItsRanges() throws {
    let ranges: JSONValue = [
      [["subnet": "10.88.0.0/30"], ["subnet": "10.89.0.0/24", "rangeStart": "10.89.0.7", "rangeEnd": "10.89.0.8"]]
    ]
    try host.write("nameserver 10.88.0.1\nsearch a b\n", to: "resolv.conf")
    let config: JSONValue = ["ipam": ipam(["ranges": ranges, "resolvConf": .string(host.folder + "/resolv.conf")])]
    let first = try call("host-local", "ADD", config, id: "a")
    #expect(
      first["ips"] == [["address": "10.88.0.2/30", "gateway": "10.88.0.1"]] && first["dns"]?["search"] == ["a", "b"])
    #expect(try call("host-local", "ADD", config, id: "a")["code"] != nil)
    #expect(try call("host-local", "CHECK", config, id: "a") == .null)
    try call("host-local", "DEL", config, id: "a")
    #expect(try call("host-local", "CHECK", config, id: "a")["code"] != nil)
    #expect(try addresses(call("host-local", "ADD", config, id: "b")) == ["10.89.0.7/24"])
    #expect(try call("host-local", "ADD", config, id: "c", ["CNI_ARGS": "IP=10.89.0.7"])["code"] != nil)
    #expect(try addresses(call("host-local", "ADD", config, id: "c", ["CNI_ARGS": "IP=10.89.0.8"])) == ["10.89.0.8/24"])
    #expect(try addresses(call("host-local", "ADD", config, id: "d")) == ["10.88.0.2/30"])
    #expect(
      try call("host-local", "ADD", config, id: "e")["msg"]?.stringValue?.contains("no IP addresses available") == true)
    #expect(try call("host-local", "STATUS", config)["code"] == 50)
    try call(
      "host-local", "GC", config.setting("cni.dev/valid-attachments", to: [["containerID": "c", "ifname": "eth0"]]))
    #expect(try host.shell("cd \(host.folder)/leases/test; echo 10.*") == "10.89.0.8\n")
    for bad: JSONValue in [
      ["subnet": "10.88.0.5/24"], ["subnet": "10.88.0.0/31"], ["subnet": "10.88.0.0/24", "ranges": ranges], [:],
    ] {
      #expect(try call("host-local", "ADD", ["ipam": ipam(bad)])["code"] == 7)
    }
  }

  @Test(
    .enabled(if: Files.exists(TestHost.referencePlugins + "/host-local"), "needs Debian's containernetworking-plugins"))
  func hostLocalSharesItsLeasesWithTheReference() throws {
    let config: JSONValue = [
      "cniVersion": "0.4.0", "ipam": ipam(["subnet": "10.88.0.0/24", "routes": [["dst": "0.0.0.0/0"]]]),
    ]
    let theirs = try call("host-local", "ADD", config, id: "a", from: TestHost.referencePlugins)
    #expect(try addresses(call("host-local", "ADD", config, id: "b")) == ["10.88.0.3/24"])
    try call("host-local", "DEL", config, id: "a")
    try call("host-local", "DEL", config, id: "b", from: TestHost.referencePlugins)
    #expect(try call("host-local", "ADD", config, id: "a", ["CNI_ARGS": "IP=10.88.0.2"]) == theirs)
    #expect(try host.shell("cd \(host.folder)/leases/test; echo 10.*") == "10.88.0.2\n")
  }

  @Test func bridgeActsOnItsKeysAndChecksThem() throws {
    let config: JSONValue = [
      "bridge": "test0", "isDefaultGateway": true, "mtu": 1400, "promiscMode": true, "portIsolation": true,
      "macspoofchk": true,
      "ipam": ipam(["subnet": "10.88.0.0/24", "routes": [["dst": "10.5.0.0/16", "priority": 7, "mtu": 1300]]]),
    ]
    let result = try call("bridge", "ADD", config.setting("runtimeConfig", to: ["mac": "02:00:00:00:00:07"]))
    let inner = try #require(result["interfaces"]?.arrayValue?.last)
    #expect(
      inner == ["name": "eth0", "mac": "02:00:00:00:00:07", "mtu": 1400, "sandbox": .string(host.folder + "/netns/c1")])
    #expect(result["ips"] == [["interface": 2, "address": "10.88.0.2/24", "gateway": "10.88.0.1"]])
    #expect(try call("bridge", "ADD", config)["code"] != nil)
    let first = try NetworkNamespace(path: host.folder + "/netns/c1")
    let routes = try host.shell("ip route", in: first)
    #expect(
      routes.contains("default via 10.88.0.1")
        && routes.contains("10.5.0.0/16 via 10.88.0.1 dev eth0 metric 7 mtu 1300"))
    #expect(try host.shell("ip link show test0").contains("PROMISC"))
    try call("bridge", "ADD", config, id: "c2")
    let (server, onHost) = (try Server(in: first), try Server(in: host.namespace))
    #expect(try server.isUnreachable(from: NetworkNamespace(path: host.folder + "/netns/c2"), at: "10.88.0.2", 80))
    #expect(try onHost.answers(first, at: "10.88.0.1", 80))
    let checked = config.setting("prevResult", to: result)
    #expect(try call("bridge", "CHECK", checked) == .null)
    try host.shell("ip route delete 10.5.0.0/16", in: first)
    #expect(try call("bridge", "CHECK", checked)["msg"]?.stringValue?.contains("10.5.0.0/16") == true)
    try host.shell("ip link set eth0 address 02:00:00:00:00:08", in: first)
    #expect(try onHost.isUnreachable(from: first, at: "10.88.0.1", 80))

    let moved = config.setting("ipam", to: ipam(["subnet": "10.89.0.0/24"]))
    #expect(try call("bridge", "ADD", moved, id: "c3")["msg"]?.stringValue?.contains("forceAddress") == true)
    #expect(try addresses(call("bridge", "ADD", moved.setting("forceAddress", to: true), id: "c3")) == ["10.89.0.3/24"])
    #expect(try call("bridge", "ADD", ["bridge": "test0", "disableContainerInterface": true], id: "c4")["ips"] == nil)
    for id in ["c1", "c2", "c3", "c4"] { #expect(try call("bridge", "DEL", config, id: id) == .null) }
    #expect(try host.leftovers().allSatisfy { $0.hasPrefix("netns/") })
  }

  @Test func garbageCollectionRemovesTheRulesOfOneNetworksLostContainers() throws {
    let bridge: JSONValue = ["isDefaultGateway": true, "ipMasq": true, "ipam": ipam(["subnet": "10.88.0.0/24"])]
    for (id, port): (String, Int64) in [("kept", 9000), ("lost", 9001)] {
      let chained: JSONValue = [
        "prevResult": try call("bridge", "ADD", bridge, id: id), "masqAll": true,
        "conditionsV4": ["!", "-s", "10.213.0.3"],
        "runtimeConfig": [
          "portMappings": [
            ["hostPort": .int(port), "containerPort": 80],
            ["hostPort": .int(port), "containerPort": 80, "protocol": "UDP"],
          ]
        ],
      ]
      for type in ["firewall", "portmap"] {
        #expect(try call(type, "ADD", chained, id: id) == chained["prevResult"])
        #expect(try call(type, "CHECK", chained, id: id) == .null)
      }
    }
    let valid: JSONValue = [["containerID": "kept", "ifname": "eth0"]]
    let before = try host.rules()
    for type in ["bridge", "firewall", "portmap"] {
      try call(type, "GC", bridge.setting("cni.dev/valid-attachments", to: []).setting("name", to: "other"))
    }
    #expect(try host.rules() == before)
    for type in ["bridge", "firewall", "portmap"] {
      try call(type, "GC", bridge.setting("cni.dev/valid-attachments", to: valid))
    }
    #expect(try !host.leftovers().contains { $0.contains("10.88.0.3") })
    let server = try Server(in: NetworkNamespace(path: host.folder + "/netns/kept"))
    #expect(try server.sees(host.remote, at: TestHost.address, 9000) == "10.88.0.1")
    try host.shell("ip address add 10.213.0.3/24 dev eth0", in: host.remote)
    #expect(try server.isUnreachable(from: host.remote, at: TestHost.address, 9000, source: "10.213.0.3"))
    // DEL needs no cached result.
    for type in ["portmap", "firewall", "bridge"] { try call(type, "DEL", bridge, id: "kept") }
    #expect(try !host.leftovers().contains { $0.contains("CNI-") })
  }

  @Test func theIngressPolicySeparatesBridges() throws {
    var containers: [NetworkNamespace] = []
    for (index, id) in ["a", "b", "c"].enumerated() {
      let network = index / 2
      let bridge: JSONValue = [
        "bridge": .string("test\(network)"), "isDefaultGateway": true,
        "ipam": ipam(["subnet": .string("10.8\(network).0.0/24")]),
      ]
      try call(
        "firewall", "ADD", ["prevResult": call("bridge", "ADD", bridge, id: id), "ingressPolicy": "same-bridge"], id: id
      )
      containers.append(try NetworkNamespace(path: "\(host.folder)/netns/\(id)"))
    }
    let server = try Server(in: containers[0])
    #expect(try server.answers(containers[1], at: "10.80.0.2", 80))
    #expect(try server.isUnreachable(from: containers[2], at: "10.80.0.2", 80))
  }

  @Test(.enabled(if: Files.exists(libcni), "needs cnirun in SERAI_ORACLES"), arguments: ["0.4.0", "1.0.0"])
  func libcniDrivesOurPlugins(version: String) throws {
    try host.write(host.conflist(version: version), to: "test.conflist")
    let (container, path) = try host.container("web")
    func libcni(_ command: String) throws -> ChildProcess.Outcome {
      let ports =
        #"{"portMappings": [{"hostPort": 9000, "containerPort": 80, "protocol": "tcp"}, {"hostPort": 9000, "containerPort": 80, "protocol": "udp"}]}"#
      let files = [
        "-conf", host.folder + "/test.conflist", "-path", host.folder + "/plugins", "-cache", host.folder + "/cache",
      ]
      return try host.run(Self.libcni, files + ["-ns", path, "-id", "web", "-cap", ports, command])
    }
    for command in ["validate", "add", "check"] {
      let outcome = try libcni(command)
      #expect(outcome.succeeded, "\(excerpt(outcome.output))")
    }
    #expect(try Server(in: container).answers(host.remote, at: TestHost.address, 9000))
    try host.shell("iptables -t nat -F CNI-HOSTPORT-DNAT")
    #expect(try !libcni("check").succeeded)
    for _ in 0..<2 { #expect(try libcni("del").succeeded) }
    #expect(try host.leftovers() == ["netns/web"])
  }
}
