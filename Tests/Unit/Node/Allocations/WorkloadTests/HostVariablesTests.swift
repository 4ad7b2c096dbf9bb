import Testing

@testable import Workload

@Suite struct HostVariablesTests {
  @Test("Nomad 1.9.4: the agent's credentials are no part of a task's environment") func credentialsAreDenied() {
    let names: Set = ["VAULT_TOKEN", "CONSUL_HTTP_TOKEN_FILE", "VAULT_LICENSE", "GOOGLE_OAUTH_ACCESS_TOKEN"]
    #expect(HostVariables.deniedVariables.isSuperset(of: names) && !HostVariables.deniedVariables.contains("PATH"))
    let isolated = HostVariables.isolated(host: ["OTHER_SECRET": "x", "TZ": "UTC"], inheriting: nil)
    #expect(isolated["OTHER_SECRET"] == nil && isolated["TZ"] == "UTC")
  }
}
