import Cloud
import Codec
import HTTP
import JWT
import Testing

@Suite(.timeLimit(.minutes(10))) struct CloudProviderTests {
  private static func compute(_ request: HTTPRequest, _ mock: MockCloud) -> HTTPResponse {
    func instance(_ number: Int, _ tag: String, _ status: String = "RUNNING") -> String {
      """
      {"status":"\(status)","tags":{"items":["\(tag)"]},"labels":{"n":"\(number)"},
       "networkInterfaces":[{"networkIP":"192.0.2.\(number)"},{"networkIP":"192.0.2.99"}]}
      """
    }
    let grant = HTTPResponse.text(#"{"access_token":"good","expires_in":3599}"#)
    if request.target.path == "/token" {
      return request.form["refresh_token"] == "old"
        ? .text(#"{"error":"invalid_grant","error_description":"revoked"}"#, status: .badRequest) : grant
    }
    if request.headers["Metadata-Flavor"] == "Google" {
      return request.target.path == "/computeMetadata/v1/project/project-id" ? .text("p") : grant
    }
    guard request.headers["Authorization"] == "Bearer good",
      request.target.path == "/compute/v1/projects/p/aggregated/instances"
    else { return .text(#"{"error":{"code":403,"message":"Required permission"}}"#, status: .forbidden) }
    if mock.count("/instances") == 1 {
      return .text(#"{"error":{"errors":[{"reason":"rateLimitExceeded"}]}}"#, status: .forbidden)
    }
    guard request.query["pageToken"] == "a+b" else {
      let list = [instance(1, "server"), instance(2, "other"), instance(3, "server", "TERMINATED")].joined(
        separator: ",")
      return .text(#"{"items":{"zones/us-a":{"instances":[\#(list)]},"zones/x":{"warning":{}}},"nextPageToken":"a+b"}"#)
    }
    return .text(#"{"items":{"zones/plus-b":{"instances":[\#(instance(4, "server"))]}}}"#)
  }

  @Test func googleInstancesAreFoundByTagLabelAndZone() async throws {
    try await MockCloud.serving(Self.compute) { mock async throws in
      #expect(try await mock.find("provider=gce tag_value=server") == ["192.0.2.1:1", "192.0.2.4:1"])
      #expect(mock.count("/token") == 1)
      #expect(try await mock.find("provider=gce tag_value=server zone_pattern=us-.*") == ["192.0.2.1:1"])
      #expect(try await mock.find("provider=gce label_key=n label_value=2") == ["192.0.2.2:1"])
      await expectFailure("403: Required permission") { try await mock.find("provider=gce tag_value=a project_name=q") }
    }
  }

  @Test func googleKeyFilesLogIn() async throws {
    try await MockCloud.serving(Self.compute) { mock async throws in
      let pem = try JWTSigningKey.generatePEM(for: .rs256)
      var key: JSONObject = [
        "type": "service_account", "client_email": "a@p.example", "private_key_id": "k",
        "private_key": .string(String(decoding: pem, as: UTF8.self)), "token_uri": .string(mock.url + "/token"),
      ]
      let entry = "provider=gce tag_value=server credentials_file=\(try mock.write("key", JSON.text(key)))"
      #expect(try await mock.find(entry).count == 2)
      let token = try JWTToken(parsing: try #require(mock.requests.compactMap { $0.form["assertion"] }.first))
      #expect(token.keyID == "k" && token.algorithm == .rs256)
      #expect(token.unverifiedClaims["iss"] == "a@p.example" && token.unverifiedClaims["aud"] == key["token_uri"])

      for name in ["client_id", "client_secret"] { key[name] = "s3cret" }
      (key["type"], key["refresh_token"]) = ("authorized_user", "old")
      try mock.write("key", JSON.text(key))
      await expectFailure("invalid_grant: revoked") { try await mock.find(entry) }
      try mock.write("key", #"{"type":"external_account"}"#)
      await expectFailure("\"external_account\" are not supported") { try await mock.find(entry) }
      try mock.write("key", "s3cret")
      await expectFailure("is not JSON") { try await mock.find(entry) }
    }
  }

  /// Only the newest token is valid.
  private static func azure(_ request: HTTPRequest, _ mock: MockCloud) -> HTTPResponse {
    func interface(_ number: Int, _ tags: String) -> String {
      #"{"tags":\#(tags),"properties":{"ipConfigurations":[{"properties":{"privateIPAddress":"192.0.2.\#(number)"}}]}}"#
    }
    let token = "t\(mock.count("/token"))"
    if request.target.path == "/tenant/oauth2/v2.0/token" {
      guard request.form["client_secret"] == "s3cret=", request.form["scope"] == "https://management.azure.com/.default"
      else { return .text(#"{"error":"invalid_client","error_description":"AADSTS7000215"}"#, status: .unauthorized) }
      return .text(#"{"access_token":"\#(token)","expires_in":3599}"#)
    }
    if request.headers["Metadata"] == "true" {
      return .text(#"{"access_token":"\#(token)","expires_in":"3599","compute":{"subscriptionId":"s"}}"#)
    }
    guard request.headers["Authorization"] == "Bearer \(token)" else { return .text("{}", status: .unauthorized) }
    switch request.target.path {
    case "/subscriptions/s/providers/Microsoft.Network/networkInterfaces":
      if mock.count("/networkInterfaces") == 1 {
        return .text("{}", status: .tooManyRequests, headers: ["Retry-After": "1"])
      }
      let list = [interface(1, #"{"Role":"a"}"#), interface(2, #"{"role":"A"}"#), interface(3, "null")]
      return .text(#"{"value":[\#(list.joined(separator: ","))],"nextLink":"\#(mock.url)/more?skip=3"}"#)
    case "/more": return .text(#"{"value":[\#(interface(4, #"{"role":"a"}"#))],"nextLink":null}"#)
    case "/subscriptions/s/resourceGroups/g/providers/Microsoft.Compute/virtualMachineScaleSets/v/networkInterfaces":
      return .text(#"{"value":[\#(interface(5, "{}"))]}"#)
    case "/subscriptions/away/providers/Microsoft.Network/networkInterfaces":
      return .text(#"{"nextLink":"\#(mock.url.replacing("127.0.0.1", with: "localhost"))/more"}"#)
    default: return .text(#"{"nextLink":"\#(mock.url)/again"}"#)
    }
  }

  @Test func azureInterfacesAreFoundByTagAndByScaleSet() async throws {
    try await MockCloud.serving(Self.azure) { mock async throws in
      let entry = "provider=azure tag_name=role tag_value=a tenant_id=tenant client_id=c"
      let source = try mock.source(entry + " secret_access_key='s3cret=' subscription_id=s")
      let start = ContinuousClock.now
      #expect(try await source.addresses(defaultPort: 1) == ["192.0.2.1:1", "192.0.2.4:1"])
      #expect(ContinuousClock.now - start >= .seconds(1) && mock.count("/token") == 1)
      #expect(try await mock.find("provider=azure resource_group=g vm_scale_set=v") == ["192.0.2.5:1"])
      // That login has ended the first source's token.
      #expect(try await source.addresses(defaultPort: 1).count == 2)
      await expectFailure("invalid_client: AADSTS") { try await mock.find(entry, ["ARM_CLIENT_SECRET": "s3cret"]) }
      await expectFailure("not at the endpoint") { try await mock.find(entry + " subscription_id=away") }
      await expectFailure("do not end") { try await mock.find(entry, ["AZURE_SUBSCRIPTION_ID": "loop"]) }
    }
  }
}
