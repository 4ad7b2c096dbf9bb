internal import AWS
internal import Codec
internal import HTTP
internal import JWT
internal import Linux

/// Google's Application Default Credentials: a key file, else the instance's service account.
struct GoogleCredentials: Sendable {
  private let file: String?
  private let environment: CloudEnvironment

  static let metadataHeaders: HTTPHeaders = ["Metadata-Flavor": "Google"]

  init(file: String?, _ environment: CloudEnvironment) {
    (self.file, self.environment) = (file ?? environment["GOOGLE_APPLICATION_CREDENTIALS"], environment)
  }

  func project() async throws(CloudError) -> String {
    if let named = environment["GOOGLE_CLOUD_PROJECT"] { return named }
    if let base = environment.metadataEndpoint(of: .gce) {
      return try await Self.metadata().text(
        base + "/computeMetadata/v1/project/project-id", headers: Self.metadataHeaders)
    }
    guard let project = try key()?["project_id"]?.stringValue else {
      throw CloudError("the project is unknown, and this is no Compute Engine instance: set project_name")
    }
    return project
  }

  /// A token endpoint's response.
  func login(_ client: RESTClient) async throws(CloudError) -> JSONValue {
    guard let key = try key() else {
      guard let base = environment.metadataEndpoint(of: .gce) else {
        throw CloudError(
          "no Google credentials were found: set credentials_file, GOOGLE_APPLICATION_CREDENTIALS or GCE_METADATA_HOST")
      }
      return try await Self.metadata().get(
        base + "/computeMetadata/v1/instance/service-accounts/default/token", headers: Self.metadataHeaders)
    }
    let url: String = key["token_uri"]?.stringValue ?? "https://oauth2.googleapis.com/token"
    switch key["type"]?.stringValue {
    case "service_account":
      let assertion: String = try Self.assertion(key, audience: url)
      return try await client.post(
        url, form: ["grant_type": "urn:ietf:params:oauth:grant-type:jwt-bearer", "assertion": assertion])
    case "authorized_user":
      var form: [String: String] = ["grant_type": "refresh_token"]
      for name in ["client_id", "client_secret", "refresh_token"] { form[name] = try Self.field(name, of: key) }
      return try await client.post(url, form: form)
    case let other:
      throw CloudError(
        "Google credentials of type \"\((other ?? "").prefix(40))\" are not supported: use a service account's key")
    }
  }

  private static func metadata() -> RESTClient { RESTClient(metadataTimeout: .seconds(10), attempts: 4) }

  private func key() throws(CloudError) -> JSONValue? {
    let standard: String = (environment["HOME"] ?? "/root") + "/.config/gcloud/application_default_credentials.json"
    guard let path = file ?? (Files.exists(standard) ? standard : nil) else { return nil }
    let bytes: [UInt8] = try CloudEnvironment.read(path, as: "the Google credentials")
    guard let text = try? TextFile.decode(bytes), let key = RESTClient.decoded(Array(text.utf8)) else {
      throw CloudError("\(path) is not JSON: use the key file that Google Cloud gave")
    }
    return key
  }

  private static func field(_ name: String, of key: JSONValue) throws(CloudError) -> String {
    guard let value = key[name]?.stringValue else { throw CloudError("the Google credentials have no \(name)") }
    return value
  }

  private static func assertion(_ key: JSONValue, audience: String) throws(CloudError) -> String {
    let now: Int64 = Clock.realtimeNanoseconds / 1_000_000_000
    let claims: JSONObject = [
      "iss": .string(try field("client_email", of: key)), "aud": .string(audience), "iat": .int(now),
      "exp": .int(now + 3600), "scope": "https://www.googleapis.com/auth/compute.readonly",
    ]
    let pem: [UInt8] = Array(try field("private_key", of: key).utf8)
    do {
      return try JWTSigningKey(pem: pem, algorithm: .rs256, id: key["private_key_id"]?.stringValue).sign(claims)
    } catch {
      throw CloudError("the private_key of the Google credentials is unusable: \(error)")
    }
  }
}
