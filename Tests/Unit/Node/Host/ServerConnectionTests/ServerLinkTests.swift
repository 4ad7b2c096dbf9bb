import Testing

@testable import ServerConnection

@Suite struct ServerLinkTests {
  @Test(arguments: [
    ("10.0.0.1", "10.0.0.1:4647"), ("10.0.0.1:5647", "10.0.0.1:5647"), ("s1.example", "s1.example:4647"),
    ("::1", "[::1]:4647"), ("[::1]:5647", "[::1]:5647"), ("10.0.0.1:no", "10.0.0.1:no"),
  ])
  func aConfiguredServerIsTheOneThatTheServersTellOf(configured: String, told: String) {
    #expect(ServerLink.withPort(configured) == told)
  }
}
