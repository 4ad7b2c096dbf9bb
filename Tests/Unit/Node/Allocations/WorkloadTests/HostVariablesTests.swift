import Testing

@testable import Workload

@Suite struct HostVariablesTests {
  @Test("Nomad 1.9.4: the agent's credentials are no part of a task's environment") func credentialsAreDenied() {
    let names: Set = ["VAULT_TOKEN", "CONSUL_HTTP_TOKEN_FILE", "VAULT_LICENSE", "GOOGLE_OAUTH_ACCESS_TOKEN"]
    #expect(HostVariables.deniedVariables.isSuperset(of: names) && !HostVariables.deniedVariables.contains("PATH"))
    let isolated = HostVariables.isolated(host: ["OTHER_SECRET": "x", "TZ": "UTC"], inheriting: nil)
    #expect(isolated["OTHER_SECRET"] == nil && isolated["TZ"] == "UTC")
  }

  @Test func aProxysPasswordIsRemovedUnlessItsVariableIsNamed() {
    let host = [
      "https_proxy": "http://me:p@ss/w@proxy:3128/", "HTTP_PROXY": "me:pass@proxy:3128", "ftp_proxy": "http://proxy",
      "ALL_PROXY": "socks5://me:pass@proxy", "MAIL": "me@example.org",
    ]
    let removed = ProxyCredentials.removed(from: host, inheriting: "HTTP*, ALL_PROXY")
    #expect(removed == ["https_proxy": "http://proxy:3128/", "HTTP_PROXY": "proxy:3128"])

    #expect(ProxyCredentials.note(about: removed, in: removed)?.contains("HTTP_PROXY, https_proxy") == true)
    #expect(ProxyCredentials.note(about: removed, in: ["https_proxy": "http://own:pass@proxy"]) == nil)
  }
}
