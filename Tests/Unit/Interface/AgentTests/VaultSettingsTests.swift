import ClientConfig
import Codec
import ConsulAPI
import Linux
import Model
import Testing
import VaultAPI

@testable import Agent

/// The options by which templates and tasks reach Vault and Consul.
@Suite struct VaultSettingsTests {
  private func settings(_ options: String, _ environment: [String: String] = [:]) throws -> VaultSettings {
    let blocks = try parse("vault {\n enabled = true\n \(options)\n}")["Vaults"]?.arrayValue ?? []
    return VaultSettings(blocks.compactMap(\.objectValue)) { environment[$0] }
  }

  @Test func theEnvironmentGivesWhatTheBlockLeavesOut() throws {
    let environment = [
      "VAULT_ADDR": "https://a:1", "VAULT_CACERT": "/ca", "VAULT_CAPATH": "/cas", "VAULT_CLIENT_CERT": "/cert",
      "VAULT_CLIENT_KEY": "/key", "VAULT_TLS_SERVER_NAME": "name", "VAULT_NAMESPACE": "team", "VAULT_SKIP_VERIFY": "1",
    ]
    let plain = try #require(try settings("", environment).clusters.first)
    #expect(
      [
        plain.address, plain.caFile, plain.caPath, plain.certificateFile, plain.keyFile, plain.serverName,
        plain.namespace,
      ]
        == ["https://a:1", "/ca", "/cas", "/cert", "/key", "name", "team"])
    #expect(plain.skipsVerification)
    let own = try #require(try settings("ca_file = \"/own\"\n tls_skip_verify = false", environment).clusters.first)
    #expect(own.caFile == "/own" && own.caPath == "" && !own.skipsVerification)
    let given = try #require(try settings("", ["VAULT_CACERT_BYTES": "PEM"]).clusters.first)
    #expect(try Files.readText(given.caFile) == "PEM")
    #expect(try settings("", ["VAULT_ADDR": ""]).clusters == [VaultConfiguration()])
    #expect(try settings("", ["VAULT_CLIENT_KEY": "/key"]).problems.first?.contains("VAULT_CLIENT_CERT") == true)
  }

  @Test func defaultIdentitiesGoToTheirFilepath() throws {
    let vault = try settings("default_identity { filepath = \"local/t\" }").identities["default"]
    #expect(vault?.file == true && vault?.filepath == "local/t")
    #expect(try settings("default_identity { filepath = \"../../t\" }").problems.first?.contains("leads out") == true)

    var object = try parse(
      """
      consul {
        task_identity {
          filepath = "local/t"
          extra_claims { a = "b" }
        }
        service_identity { filepath = "../../t" }
      }
      """)
    try ConsulSection.resolve(&object) { _ in nil }
    let clusters = try JSON.decode(AgentConfiguration.self, from: JSON.encode(object)).consuls
    let task = clusters.first?.taskIdentity?.workloadIdentity
    #expect(task?.file == true && task?.filepath == "local/t")
    #expect(ConsulSection.problems(of: clusters).map { $0.hasPrefix("consul.service_identity.filepath") } == [true])
    #expect(UnusedOptions(in: object).refused == [])
    #expect(UnusedOptions(in: object).withoutEffect == ["consul.task_identity.extra_claims"])
  }

  @Test func aDenyListReplacesTheDefaultOne() throws {
    func denied(_ option: String) throws -> [String] {
      let object = try parse("client {\n template {\n \(option)\n }\n}")
      let templates = try JSON.decode(AgentConfiguration.self, from: JSON.encode(object)).client.templates
      return ["writeToFile", "sprig_env", "env"].filter(templates.denies)
    }
    #expect(try denied("") == ["writeToFile"])
    #expect(try denied("function_denylist = []") == [])
    #expect(try denied(#"function_denylist = ["plugin", "sprig_*"]"#) == ["sprig_env"])
    #expect(try denied(#"function_blacklist = ["env"]"#) == ["env"])
  }
}
