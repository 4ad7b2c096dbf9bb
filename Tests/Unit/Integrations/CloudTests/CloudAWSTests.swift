import AWS
import BaseEncoding
import Cloud
import Codec
import Digests
import HTTP
import Testing

@Suite(.timeLimit(.minutes(10))) struct CloudAWSTests {
  private static let entry = "provider=aws tag_key=role tag_value=\"a server\""

  /// The key's id, if the request has a Signature Version 4 by the secret "s3cret" that covers its body.
  private static func signer(of request: HTTPRequest) throws -> String? {
    let values = (request.headers["Authorization"] ?? "").split { ", ".contains($0) }
      .compactMap { String($0).cut(atFirst: "=")?.after }
    guard values.count == 3, let (id, scope) = values[0].cut(atFirst: "/"), scope.contains("/eu-west-1/") else {
      return nil
    }
    let headers = values[1].split(separator: ";").map { "\($0):\(request.headers[String($0)] ?? "")\n" }.joined()
    let canonical = ["POST", "/", "", headers, values[1], Base16.text(try Digest.of(request.body, .sha256))]
    let digest = Base16.text(try Digest.of(Array(canonical.joined(separator: "\n").utf8), .sha256))
    let message = ["AWS4-HMAC-SHA256", request.headers["x-amz-date"] ?? "", scope, digest].joined(separator: "\n")
    var key = Array("AWS4s3cret".utf8)
    for part in scope.split(separator: "/") + [message[...]] {
      key = try Digest.hmac(Array(part.utf8), key: key, .sha256)
    }
    return Base16.text(key) == values[2] ? id : nil
  }

  private static func failure(_ code: String, _ status: HTTPStatus) -> HTTPResponse {
    .text(
      "<Response><Errors><Error><Code>\(code)</Code><Message>no</Message></Error></Errors></Response>", status: status)
  }

  private static func ec2(_ request: HTTPRequest, _ mock: MockCloud) throws -> HTTPResponse {
    func key(_ id: String) -> HTTPResponse {
      .text(#"{"AccessKeyId":"\#(id)","SecretAccessKey":"s3cret","Token":"t","Expiration":"2200-01-01T00:00:00Z"}"#)
    }
    if request.target.path == "/latest/api/token" { return .text(request.method == .put ? "session" : "") }
    if request.target.path == "/container", request.headers["Authorization"] == "pod" { return key("container") }
    if request.target.path.hasPrefix("/latest/") {
      guard request.headers["X-aws-ec2-metadata-token"] == "session" else { return .text("", status: .unauthorized) }
      if request.target.path.hasSuffix("/region") { return .text("eu-west-1") }
      return request.target.path.hasSuffix("/web") ? key("role") : .text("web\n")
    }
    let form = request.form
    if form["WebIdentityToken"] == "jwt" {
      return .text(
        "<a><Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>s3cret</SecretAccessKey></Credentials></a>")
    }
    guard try signer(of: request) != nil else { return failure("AuthFailure", .unauthorized) }
    guard form["Filter.1.Name"] == "tag:role", form["Filter.1.Value.1"] == "a server",
      form["Filter.2.Value.1"] == "running"
    else { return failure("InvalidParameterValue", .badRequest) }
    let number = form["NextToken"] == "a&b+=" ? 2 : 1
    return .text(
      """
      <?xml version="1.0"?>
      <DescribeInstancesResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/"><reservationSet><item><instancesSet><item>
        <networkInterfaceSet><item><privateIpAddress>192.0.2.99</privateIpAddress>
          <ipv6AddressesSet><item><ipv6Address>2001:db8::\(number)</ipv6Address></item></ipv6AddressesSet>
        </item></networkInterfaceSet>
        <privateIpAddress>192.0.2.\(number)</privateIpAddress>\(number == 1 ? "<ipAddress>198.51.100.1</ipAddress>" : "")
      </item></instancesSet></item></reservationSet>
      \(number == 1 ? "<nextToken>a&amp;b+=</nextToken>" : "<nextToken/>")</DescribeInstancesResponse>
      """)
  }

  @Test func anInstanceFindsItsRegionItsRoleAndEveryPage() async throws {
    try await MockCloud.serving(Self.ec2) { mock async throws in
      let source = try mock.source(Self.entry)
      for _ in 1...2 { #expect(try await source.addresses(defaultPort: 7) == ["192.0.2.1:7", "192.0.2.2:7"]) }
      #expect(mock.count("/web") == 1 && mock.requests.last?.headers["x-amz-security-token"] == "t")
      #expect(try await mock.find(Self.entry + " addr_type=public_v4 port=9") == ["198.51.100.1:9"])
      #expect(try await mock.find(Self.entry + " addr_type=public_v6") == ["[2001:db8::1]:1", "[2001:db8::2]:1"])
    }
  }

  @Test func credentialsAreTakenInTheOrderOfTheSDKs() async throws {
    try await MockCloud.serving(Self.ec2) { mock async throws in
      let file =
        "\u{FEFF}[default]\r\n# a\r\naws_access_key_id = 'file' # b\r\naws_secret_access_key=s3cret\r\n[b]\r\nregion=x"
      let steps = [
        ("role", [:]),
        (
          "container",
          ["AWS_CONTAINER_CREDENTIALS_FULL_URI": mock.url + "/container", "AWS_CONTAINER_AUTHORIZATION_TOKEN": "pod"]
        ),
        ("file", ["AWS_SHARED_CREDENTIALS_FILE": try mock.write("credentials", file)]),
        ("web", ["AWS_WEB_IDENTITY_TOKEN_FILE": try mock.write("token", "jwt\n"), "AWS_ROLE_ARN": "arn"]),
        ("variable", ["AWS_ACCESS_KEY_ID": "variable", "AWS_SECRET_ACCESS_KEY": "s3cret"]),
      ]
      var variables: [String: String] = [:]
      for (id, more) in steps {
        variables.merge(more) { $1 }
        _ = try await mock.find(Self.entry, variables)
        #expect(try mock.requests.last.flatMap(Self.signer) == id)
      }
      await expectFailure("AuthFailure: no: check the access key") {
        try await mock.find(Self.entry + " access_key_id=a secret_access_key=s3cret2", variables)
      }
      let disabled = ["AWS_EC2_METADATA_DISABLED": "true"]
      await expectFailure("region is unknown") { try await mock.find(Self.entry, disabled) }
      await expectFailure("no AWS credentials") { try await mock.find(Self.entry + " region=eu-west-1", disabled) }
      await expectFailure("no AWS region") { try await mock.find(Self.entry + " region=a.example/", disabled) }
      let half = ["AWS_CONFIG_FILE": try mock.write("config", "[default]\naws_secret_access_key = s3cret")]
      await expectFailure("only one of") { try await mock.find(Self.entry, half) }
      await expectFailure("profile \"none\"") { try await mock.find(Self.entry, ["AWS_PROFILE": "none"]) }
    }
  }

  @Test func throttlingAndExpiredKeysAreRetried() async throws {
    try await MockCloud.serving({ request, mock in
      guard request.method == .post else { return try Self.ec2(request, mock) }
      switch mock.requests.count(where: { $0.method == .post }) {
      case 1: return Self.failure("Throttling", .badRequest)
      case 2: return Self.failure("RequestExpired", .badRequest)
      default: return try Self.ec2(request, mock)
      }
    }) { mock async throws in
      #expect(try await mock.find(Self.entry).count == 2)
      #expect(mock.count("/web") == 2)
    }
  }

  @Test func tasksOfECSAreFoundByTag() async throws {
    try await MockCloud.serving({ request, mock in
      guard let target = request.headers["X-Amz-Target"], try Self.signer(of: request) != nil else {
        return try Self.ec2(request, mock)
      }
      let body = try JSON.decode(JSONValue.self, from: request.body)
      if target.hasSuffix(".ListClusters") { return .text(#"{"clusterArns":["c"]}"#) }
      if target.hasSuffix(".ListTasks"), body["family"] == "f" {
        return .text(body["nextToken"] == nil ? #"{"taskArns":["1"],"nextToken":"n"}"# : #"{"taskArns":["2"]}"#)
      }
      let tasks = (body["tasks"]?.arrayValue ?? []).compactMap(\.stringValue).map {
        #"{"tags":[{"key":"k","value":"\#($0)"}],"attachments":[{"details":[{"name":"privateIPv4Address","value":"192.0.2.\#($0)"}]}]}"#
      }
      return .text("{\"tasks\":[\(tasks.joined(separator: ","))]}")
    }) { mock async throws in
      let found = try await mock.find("provider=aws service=ecs ecs_family=f tag_key=k tag_value=2")
      #expect(found == ["192.0.2.2:1"])
    }
  }
}
