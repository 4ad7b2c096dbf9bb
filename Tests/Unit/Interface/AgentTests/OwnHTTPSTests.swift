import ClusterTrust
import Codec
import Doctor
import Linux
import Membership
import TestKit
import Testing

@testable import Agent

/// What a server does with the cluster's CA besides RPC, and what `doctor` reads in its folder.
@Suite struct OwnHTTPSTests {
  private func server(in folder: String = "/var/lib/serai") -> AgentConfiguration {
    var configuration = AgentConfiguration()
    configuration.dataDir = folder
    configuration.server.enabled = true
    configuration.tls.enableHTTP = true
    return configuration
  }

  @Test func onlyAClosedServerHasHTTPSWithoutFiles() throws {
    try ConfigurationCheck.run(server(), JSONObject())
    let settings = Settings(server(), isDevelopment: false, version: "test")
    #expect(try settings.httpSecurity(ca: nil) != nil)

    let changes: [(inout AgentConfiguration) -> Void] = [
      {
        $0.server.enabled = false
        $0.client.enabled = true
      },
      { $0.acl.enabled = false }, { $0.tls.verifyHTTPSClient = true }, { $0.tls.enableRPC = true },
    ]
    for change in changes {
      var configuration = server()
      change(&configuration)
      let error = #expect(throws: ConfigurationError.self) { try ConfigurationCheck.run(configuration, JSONObject()) }
      #expect(error?.description.contains("tls.cert_file is missing") == true)
    }
  }

  @Test func doctorNamesAClusterThatIsClosingAndGossipWithoutAKey() throws {
    let folder = try TemporaryFolder()
    let settings = Settings(server(in: folder.path), isDevelopment: false, version: "test")
    let serverFolder = folder.path + "/server"
    #expect(settings.openDoors().isEmpty, "the server has never run")

    try Files.makeDirectories(serverFolder)
    try Files.replace(serverFolder + "/node-id", with: [], durable: false)
    #expect(settings.openDoors().map { $0.message.contains("still closing") } == [true, false])
    try TrustFiles(folder: serverFolder).setClosed(true)
    #expect(settings.openDoors().map { $0.message.contains("gossip has no key") } == [true])
    try PoolFiles(folder: serverFolder).store(keys: [Blob([UInt8](repeating: 1, count: 32))])
    #expect(settings.openDoors().isEmpty)
  }
}
