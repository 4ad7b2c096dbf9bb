internal import Codec
internal import HTTP

/// `provider=azure`: network interfaces with a tag, or those of a scale set.
struct AzureFinder: ServerFinder {
  private enum Selection: Sendable {
    case tag(name: String, value: String)
    case scaleSet(group: String, name: String)
  }

  private let api: AuthorizedAPI
  private let credentials: AzureCredentials
  private let selection: Selection

  init(_ options: inout JoinOptions, _ environment: CloudEnvironment) throws(CloudError) {
    switch (try options.take("tag_name", "tag_value"), try options.take("resource_group", "vm_scale_set")) {
    case (let tag?, nil): selection = .tag(name: tag.0, value: tag.1)
    case (nil, let set?): selection = .scaleSet(group: set.0, name: set.1)
    default: throw CloudError("give either tag_name and tag_value, or resource_group and vm_scale_set")
    }
    let credentials: AzureCredentials = try AzureCredentials(&options, environment)
    self.credentials = credentials
    api = AuthorizedAPI { client throws(CloudError) in try await credentials.login(client) }
  }

  func find() async throws(CloudError) -> [String] {
    var url: String = "\(credentials.endpoint)/subscriptions/\(percentEncoded(try await credentials.subscription()))"
    switch selection {
    case .tag: url += "/providers/Microsoft.Network/networkInterfaces?api-version=2023-09-01"
    case .scaleSet(let group, let name):
      url +=
        "/resourceGroups/\(percentEncoded(group))/providers/Microsoft.Compute/virtualMachineScaleSets/"
        + "\(percentEncoded(name))/networkInterfaces?api-version=2018-10-01"
    }
    var found: [String] = []
    try await api.pages(from: url) { page in
      let settings: [JSONValue] = page.list("value").filter(isWanted)
        .flatMap { $0["properties"]?.list("ipConfigurations") ?? [] }
      found += settings.compactMap { $0["properties"]?["privateIPAddress"]?.stringValue }
      // The link may name the default port.
      return page["nextLink"]?.stringValue.flatMap { link in
        link.isEmpty ? nil : link.replacing(credentials.endpoint + ":443/", with: credentials.endpoint + "/")
      }
    }
    return found
  }

  /// Azure ignores case in the names of tags, but not in their values.
  private func isWanted(_ interface: JSONValue) -> Bool {
    guard case .tag(let name, let value) = selection else { return true }
    return interface["tags"]?.objectValue?.members
      .contains { $0.key.lowercased() == name.lowercased() && $0.value.stringValue == value } == true
  }
}
