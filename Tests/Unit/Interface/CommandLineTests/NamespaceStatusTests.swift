import Testing

@Suite struct NamespaceStatusTests {
  @Test func capabilitiesAreShown() async throws {
    let namespace = """
      {"Name": "shop", "Capabilities": {"DisabledTaskDrivers": ["raw_exec"], "EnabledNetworkModes": ["bridge", "none"]}}
      """
    let (outcome, _) = try await FakeAgent.run(
      ["namespace", "status", "shop"], ["GET /v1/namespace/shop": [.init(namespace)]])

    #expect(outcome.output.contains("Disabled Drivers      = raw_exec"), "\(outcome)")
    #expect(outcome.output.contains("Enabled Network Modes = bridge, none"), "\(outcome)")
  }
}
