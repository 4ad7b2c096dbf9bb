import Server
import Testing

@testable import Agent

@Suite struct ExposureTests {
  private func warnings(bind: String, _ change: (inout AgentConfiguration) -> Void = { _ in }) -> [String] {
    var configuration = AgentConfiguration()
    (configuration.bindAddr, configuration.server.enabled) = (bind, true)
    change(&configuration)
    return Settings(configuration, isDevelopment: false, version: "0").exposureWarnings
  }

  @Test func anAgentBeyondLoopbackSaysWhatIsOpen() {
    for bind in ["127.0.0.1", "127.3.2.1", "::1"] { #expect(warnings(bind: bind) == []) }
    #expect(warnings(bind: "10.0.0.1").map { $0.contains("clear text") } == [true])
    #expect(warnings(bind: "127.0.0.1") { $0.addresses.http = "127.0.0.1 0.0.0.0" }.count == 1)
    #expect(warnings(bind: "10.0.0.1") { $0.acl.enabled = true }.map { $0.contains("clear text") } == [true])
    let secured = warnings(bind: "10.0.0.1") {
      ($0.acl.enabled, $0.tls.enableHTTP, $0.tls.enableRPC, $0.tls.verifyServerHostname) = (true, true, true, true)
    }
    #expect(secured == [])
  }

  @Test func anOpenClusterIsNamedOnLoopbackToo() {
    let open = warnings(bind: "127.0.0.1") { $0.acl.enabled = false }
    #expect(open.map { $0.contains("ACLs ARE OFF") } == [true, false])
    let joining = warnings(bind: "127.0.0.1") { $0.server.introduction.enforcement = "none" }
    #expect(joining.map { $0.contains("RPC port") } == [true, false])
  }
}
