import ClientConfig
import ConsulAPI
import Server
import Testing

@testable import Agent

@Suite struct SafeDefaultsTests {
  private func names(_ word: String, _ change: (inout AgentConfiguration) -> Void) -> Bool {
    var configuration = AgentConfiguration()
    configuration.bindAddr = "10.0.0.1"
    configuration.client.enabled = true
    change(&configuration)
    return Settings(configuration, isDevelopment: false, version: "0").safeDefaultNotes.contains { $0.contains(word) }
  }

  @Test func tokensAreNamedWhereMachinesNeedThem() {
    let advice = "serai setup token"
    #expect(names(advice) { _ in })
    #expect(names(advice) { $0.server.enabled = true })
    #expect(!names(advice) { $0.tls.enableRPC = true })
    #expect(!names(advice) { $0.acl.enabled = false })

    let isNamedOnLoopback = names(advice) { configuration in
      configuration.server.enabled = true
      configuration.bindAddr = "127.0.0.1"
    }
    #expect(!isNamedOnLoopback)
  }

  @Test func narrowedPortsAreNamedUntilTheFileDecides() {
    let advice = "bind_wildcard_default_host_network"
    #expect(!names(advice) { _ in })
    #expect(names(advice) { $0.client.networkInterface = "eth1" })

    let isNamedOnceDecided = names(advice) { configuration in
      configuration.client.networkInterface = "eth1"
      configuration.client.networks.mapsEveryAddress = false
    }
    #expect(!isNamedOnceDecided)
  }

  @Test func theClosedAPIIsNamedToAClientThatServesOthers() {
    let advice = "a client's API needs a token"
    #expect(names(advice) { _ in })
    #expect(!names(advice) { $0.addresses.http = "127.0.0.1" })
    #expect(!names(advice) { $0.acl.enabled = true })
    #expect(!names(advice) { $0.server.enabled = true })
  }

  @Test func theClosedBridgeIsNamedToANodeWithASubnetOfItsOwn() {
    let advice = "if you route to the bridge"
    #expect(!names(advice) { _ in })
    #expect(names(advice) { $0.client.networks.subnet = "10.7.3.0/24" })
    #expect(names(advice) { $0.client.networks.subnetIPv6 = "fd00:3::/64" })

    let isNamedOnceOpened = names(advice) { configuration in
      configuration.client.networks.subnet = "10.7.3.0/24"
      configuration.client.networks.allowsRouting = true
    }
    #expect(!isNamedOnceOpened)
  }

  @Test func thePlainPortIsNamedWhereConsulHasTLS() {
    var consul = ConsulConfiguration()
    #expect(!names("grpc_ca_file") { $0.consuls = [consul] })
    consul.usesTLS = true
    #expect(names("grpc_ca_file") { $0.consuls = [consul] })
    consul.grpcCAFile = "/etc/ca.pem"
    #expect(!names("grpc_ca_file") { $0.consuls = [consul] })
  }

  @Test func aNodeThatReopensIsNamed() {
    #expect(!names("drain_on_shutdown") { _ in })
    #expect(names("drain_on_shutdown") { $0.client.drain = DrainSection() })
  }
}
