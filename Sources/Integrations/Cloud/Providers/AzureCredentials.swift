internal import AWS
internal import Codec
internal import HTTP

/// Logs in to Azure with a client secret, a federated token or the machine's managed identity.
struct AzureCredentials: Sendable {
  /// The URL of the Resource Manager.
  let endpoint: String
  /// What tokens are asked for: the cloud's own Resource Manager, whatever the endpoint is.
  private let resource: String
  private let authority: String
  private let tenant: String?
  private let clientID: String?
  private let secret: String?
  private let subscriptionID: String?
  private let environment: CloudEnvironment

  static let metadataHeaders: HTTPHeaders = ["Metadata": "true"]

  init(_ options: inout JoinOptions, _ environment: CloudEnvironment) throws(CloudError) {
    func setting(_ key: String, _ variable: String) -> String? {
      options.take(key) ?? environment["ARM_" + variable] ?? environment["AZURE_" + variable]
    }
    (tenant, clientID) = (setting("tenant_id", "TENANT_ID"), setting("client_id", "CLIENT_ID"))
    secret = setting("secret_access_key", "CLIENT_SECRET")
    subscriptionID = setting("subscription_id", "SUBSCRIPTION_ID")
    let clouds: [String] = ["AzurePublicCloud", "AzureUSGovernmentCloud", "AzureChinaCloud"]
    let (manager, login): (String, String) =
      switch try options.take("environment", among: clouds) {
      case clouds[1]: ("https://management.usgovcloudapi.net", "https://login.microsoftonline.us")
      case clouds[2]: ("https://management.chinacloudapi.cn", "https://login.chinacloudapi.cn")
      default: ("https://management.azure.com", "https://login.microsoftonline.com")
      }
    (resource, self.environment) = (manager + "/", environment)
    endpoint = try options.takeURL("endpoint") ?? manager
    authority = try options.takeURL("authority_host", or: environment["AZURE_AUTHORITY_HOST"]) ?? login
    // No telemetry is ever sent.
    _ = options.take("msft_telemetry_opt_in")
    guard secret == nil || tenant != nil && clientID != nil else {
      throw CloudError("secret_access_key needs tenant_id and client_id")
    }
  }

  func subscription() async throws(CloudError) -> String {
    if let subscriptionID { return subscriptionID }
    guard let id = try await metadata("instance?api-version=2021-02-01")?["compute"]?["subscriptionId"]?.stringValue
    else { throw CloudError("the subscription is unknown, and this is no Azure machine: set subscription_id") }
    return id
  }

  /// A token endpoint's response.
  func login(_ client: RESTClient) async throws(CloudError) -> JSONValue {
    if let tenant, let clientID, var form = try proof() {
      form.merge(["grant_type": "client_credentials", "client_id": clientID, "scope": resource + ".default"]) { $1 }
      return try await client.post("\(authority)/\(percentEncoded(tenant))/oauth2/v2.0/token", form: form)
    }
    let identity: String = clientID.map { "&client_id=" + percentEncoded($0) } ?? ""
    let path: String = "identity/oauth2/token?api-version=2018-02-01&resource=" + percentEncoded(resource) + identity
    guard let grant = try await metadata(path) else {
      throw CloudError(
        "no Azure credentials were found: set tenant_id, client_id and secret_access_key, or use a managed identity")
    }
    return grant
  }

  private func proof() throws(CloudError) -> [String: String]? {
    if let secret { return ["client_secret": secret] }
    guard let path = environment["AZURE_FEDERATED_TOKEN_FILE"] else { return nil }
    let token: [UInt8] = try CloudEnvironment.read(path, as: "the federated token").filter { $0 > 0x20 }
    return [
      "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
      "client_assertion": String(decoding: token, as: UTF8.self),
    ]
  }

  private func metadata(_ path: String) async throws(CloudError) -> JSONValue? {
    guard let base = environment.metadataEndpoint(of: .azure) else { return nil }
    return try await RESTClient(metadataTimeout: .seconds(10), attempts: 4)
      .get("\(base)/metadata/\(path)", headers: Self.metadataHeaders)
  }
}
