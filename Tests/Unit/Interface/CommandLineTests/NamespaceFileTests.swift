import Model
import Testing

@testable import CommandLine

/// What a file does to a namespace that exists.
@Suite struct NamespaceFileTests {
  private func parse(_ text: String) throws -> NamespaceSpecification {
    try NamespaceSpecification.parse(Array(text.utf8), name: "shop", format: nil)
  }

  @Test func aMisspeltRestrictionIsRefused() throws {
    let error = #expect(throws: CommandFailure.self) { try parse(#"{"Name": "shop", "Isolaton": "strict"}"#) }
    #expect(error?.description.contains("has no field Isolaton") == true)
    #expect(try parse(#"{"Name": "shop", "Isolation": "strict", "Unknown": null}"#).written.isolation == "strict")
    #expect(try parse(#"{"Name": "shop", "Hash": "AAAA"}"#).written.name == "shop", "as Nomad's API answers")
  }

  private func restricted() throws -> Namespace {
    try parse(
      """
      name          = "shop"
      quota         = "small"
      isolation     = "strict"
      service_names = ["pay"]
      max_priority  = 60
      network_policy { default = "deny" }
      capabilities { disabled_task_drivers = ["raw_exec"] }
      traffic_limits { connections = 10 }
      node_pool_config { denied = ["gpu"] }
      """
    ).written
  }

  @Test(arguments: ["name = \"shop\"\ndescription = \"new\"", #"{"Name": "shop", "Description": "new"}"#])
  func restrictionsThatAreLeftOutStay(file: String) throws {
    var old = try restricted()
    old.preemptOtherNamespaces = true
    var expected = try restricted()
    expected.description = "new"

    let applied = try parse(file).applied(to: old)
    #expect(applied.namespace == expected && applied.keptOptions.count == 8)
  }

  @Test func restrictionsThatAreWrittenEmptyGo() throws {
    let file = """
      name          = "shop"
      quota         = ""
      isolation     = ""
      service_names = []
      max_priority  = 0
      network_policy { default = "allow" }
      capabilities {}
      traffic_limits {}
      node_pool_config {}
      """
    let (namespace, keptOptions) = try parse(file).applied(to: try restricted())
    #expect(keptOptions.isEmpty && namespace.quota.isEmpty && namespace.allowsHostNetwork)
    #expect(namespace.neededAttributes.isEmpty && namespace.capabilities?.disabledTaskDrivers.isEmpty != false)

    let json = try parse(#"{"Name": "shop", "networkPolicy": null}"#).applied(to: try restricted())
    #expect(json.namespace.networkPolicy == nil && json.namespace.isStrict)
  }

  @Test func aFileInUTF16IsNotSaidToLackItsName() {
    let bytes: [UInt8] = [0xFF, 0xFE] + "name = \"shop\"\n".utf8.flatMap { [$0, 0] }
    let error = #expect(throws: CommandFailure.self) {
      try NamespaceSpecification.parse(bytes, name: "shop.hcl", format: nil)
    }
    let message = error.map { "\($0)" } ?? ""
    #expect(message.contains("UTF-16") && !message.contains("Missing argument"), "\(message)")
  }
}
