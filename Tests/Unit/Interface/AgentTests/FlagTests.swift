import ClientConfig
import Codec
import Model
import Server
import TestKit
import Testing
import VaultAPI

@testable import Agent

@Suite struct FlagTests {
  @Test func vaultFlagsAreMergedIntoTheDefaultCluster() throws {
    let folder = try TemporaryFolder(files: [
      "a.hcl": "vault {\n address = \"http://127.0.0.1:1\"\n namespace = \"n\"\n}\n"
    ])
    let flags: [String: [String]] = [
      "config": [folder.file("a.hcl")], "vault-enabled": ["true"], "vault-address": ["http://127.0.0.1:2"],
      "acl-replication-token": ["t"], "host-volumes-dir": ["/v"], "raft-protocol": ["3"],
    ]
    let (result, object) = try AgentCommand.load(flags, isDevelopment: false)
    #expect(VaultSettings(result.vaults).clusters.map { [$0.address, $0.namespace] } == [["http://127.0.0.1:2", "n"]])
    #expect(result.acl.replicationToken == "t" && result.client.dynamicHostVolumes.directory == "/v")
    #expect(UnusedOptions(in: object).withoutEffect == ["server.raft_protocol"])
    let development = try AgentCommand.load(["dev-vault": ["true"]], isDevelopment: true).0
    #expect(VaultSettings(development.vaults).identities["default"]?.audience == ["vault.io"])
  }

  @Test func flagsWinOverFilesAndFilesOverTheDefaults() throws {
    let folder = try TemporaryFolder(files: [
      "a.hcl": "name = \"file\"\ndatacenter = \"dc2\"\nports {\n  http = 5000\n}\n"
    ])
    let (result, _) = try AgentCommand.load(
      [
        "config": [folder.file("a.hcl")], "node": ["flag"], "http-port": ["6000"], "server": ["true"],
        "servers": ["a:1,b:2", "c:3"], "meta": ["rack=r1", "zone=a=b"], "log-level": ["TRACE"],
        "retry-join": ["x", "y"], "retry-interval": ["7s"], "retry-max": ["3"], "rejoin": ["true"],
      ], isDevelopment: false)
    #expect(result.nodeName == "flag")
    #expect(result.datacenter == "dc2")
    #expect(result.ports.http == 6000)
    #expect(result.ports.rpc == 4647)
    #expect(result.server.enabled)
    #expect(result.client.servers == ["a:1", "b:2", "c:3"])
    #expect(result.client.meta == ["rack": "r1", "zone": "a=b"])
    #expect(result.logLevel == "TRACE")
    #expect(result.server.serverJoin.retryJoin == ["x", "y"])
    #expect(result.server.serverJoin.retryInterval == .seconds(7) && result.server.serverJoin.retryMax == 3)
    #expect(result.server.rejoinAfterLeave)
  }

  @Test func aDevelopmentAgentIsServerAndClientOnTheLoopback() throws {
    let (result, object) = try AgentCommand.load(["dev": ["true"], "data-dir": ["/tmp/x"]], isDevelopment: true)
    #expect(result.server.enabled && result.client.enabled)
    #expect(result.bindAddr == "127.0.0.1")
    #expect(result.dataDir == "/tmp/x")
    try ConfigurationCheck.run(result, object)
  }

  @Test(arguments: ["client", "server"]) func onlyAFlagTakesARoleFromADevelopmentAgent(role: String) throws {
    let folder = try TemporaryFolder(files: ["a.hcl": "\(role) { enabled = false }"])
    let (byFile, _) = try AgentCommand.load(["config": [folder.file("a.hcl")]], isDevelopment: true)
    #expect(byFile.server.enabled && byFile.client.enabled)
    let (byFlag, _) = try AgentCommand.load([role: ["false"]], isDevelopment: true)
    #expect(byFlag.server.enabled == (role != "server") && byFlag.client.enabled == (role != "client"))
  }

  /// As in Nomad 1.11.3.
  @Test(arguments: [
    ("default_scheduler_config { scheduler_algorithm = \"spread\" }", false),
    ("default_scheduler_config {\n preemption_config { system_scheduler_enabled = true }\n}", true),
  ])
  func aSchedulerBlockTurnsOffThePreemptionThatItDoesNotName(block: String, preempts: Bool) throws {
    let folder = try TemporaryFolder(files: ["a.hcl": "server {\n\(block)\n}"])
    let (result, _) = try AgentCommand.load(["config": [folder.file("a.hcl")]], isDevelopment: true)
    let server = try Settings(result, isDevelopment: true, version: "0").server(
      logPath: "", snapshotsPath: "", rpcPort: 1)
    let preemption = try #require(server.schedulerConfiguration).preemptionConfig
    #expect(preemption.systemSchedulerEnabled == preempts && !preemption.sysBatchSchedulerEnabled)
    #expect(!preemption.serviceSchedulerEnabled && !preemption.batchSchedulerEnabled)
  }

  @Test func addressesMayBeLookedUp() throws {
    let lookUp = "{{ GetInterfaceIP \\\"lo\\\" }}"
    let folder = try TemporaryFolder(files: [
      "a.hcl": "bind_addr = \"\(lookUp)\"\nadvertise {\n  http = \"\(lookUp):80\"\n}\n",
      "b.hcl": "bind_addr = \"{{ GetInterfaceIP `absent0` }}\"\n",
      "c.hcl": "bind_addr = \"{{ GetAllInterfaces | include `network` `127.0.0.0/8` | attr `address` }}\"\n",
      "d.hcl": "bind_addr = \"{{ GetNothing }}\"\n",
    ])
    let (result, _) = try AgentCommand.load(["config": [folder.file("a.hcl")]], isDevelopment: false)
    #expect(result.bindAddr == "127.0.0.1" && result.advertise.http == "127.0.0.1:80")
    let error = #expect(throws: ConfigurationError.self) {
      try AgentCommand.load(["config": [folder.file("b.hcl")]], isDevelopment: false)
    }
    #expect(error?.description.contains("bind_addr") == true)
    #expect(try AgentCommand.load(["config": [folder.file("c.hcl")]], isDevelopment: false).0.bindAddr == "127.0.0.1")
    // `config validate` checks the syntax alone: the file may be meant for another host.
    _ = try AgentCommand.load(["config": [folder.file("b.hcl")]], isDevelopment: false, looksAtHost: false)
    #expect(throws: ConfigurationError.self) {
      try AgentCommand.load(["config": [folder.file("d.hcl")]], isDevelopment: false, looksAtHost: false)
    }
  }

  @Test func aFlagWithAnImpossibleValueIsNamed() {
    for flags in [["http-port": ["many"]], ["meta": ["rack"]], ["bootstrap-expect": ["x"]]] {
      let error = #expect(throws: ConfigurationError.self) { try AgentFlags.overlay(flags) }
      #expect(error?.description.contains("-\(flags.keys.first ?? "")") == true)
    }
  }

  @Test func everyFlagButConfigAndDevHasItsPlaceInTheConfiguration() throws {
    for flag in AgentFlags.all where !["config", "dev", "dev-connect", "dev-consul", "dev-vault"].contains(flag.name) {
      let value = flag.placeholder == nil ? "true" : flag.name == "meta" ? "a=b" : "1"
      #expect(try !AgentFlags.overlay([flag.name: [value]]).members.isEmpty, "\(flag.name)")
    }
  }
}
