internal import Codec
internal import HTTP
internal import Linux

/// Finds credentials and the region in the places, and in the order, that the AWS SDKs use.
struct CredentialChain: Sendable {
  /// Credentials, and when to look again.
  struct Lease: Sendable {
    let credentials: AWSCredentials
    let renewal: Timestamp
  }

  let configuration: AWSConfiguration
  let http: HTTPClient

  private static let minute: Int64 = 60_000_000_000

  func region() async throws(AWSError) -> String {
    var region: String? = configuration.region ?? configuration["AWS_REGION"] ?? configuration["AWS_DEFAULT_REGION"]
    if region == nil { region = try profile()["region"] }
    if region == nil { region = try await metadata()?.value("placement/region") }
    guard let region else {
      throw AWSError("the AWS region is unknown, and this is no EC2 instance: set the region option or AWS_REGION")
    }
    // It becomes part of a host name.
    guard !region.isEmpty, region.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }) else {
      throw AWSError("\"\(region.prefix(80))\" is no AWS region: write one such as us-east-1")
    }
    return region
  }

  func lease(region: String) async throws(AWSError) -> Lease {
    if let given = configuration.credentials { return Self.lease(given) }
    if configuration.profile == nil, let id = configuration["AWS_ACCESS_KEY_ID"] {
      guard let secret = configuration["AWS_SECRET_ACCESS_KEY"] else {
        throw AWSError("AWS_ACCESS_KEY_ID is set without AWS_SECRET_ACCESS_KEY: set both")
      }
      return Self.lease(
        AWSCredentials(accessKeyID: id, secretKey: secret, sessionToken: configuration["AWS_SESSION_TOKEN"]))
    }
    if let lease = try await webIdentity(region: region) { return lease }
    if let stored = try profileCredentials() { return Self.lease(stored) }
    if let lease = try await machineRole() { return lease }
    throw AWSError(
      "no AWS credentials were found: give the instance an IAM role, or set AWS_ACCESS_KEY_ID and "
        + "AWS_SECRET_ACCESS_KEY, AWS_PROFILE or AWS_EC2_METADATA_SERVICE_ENDPOINT")
  }

  /// The role of the container, or else of the instance.
  func machineRole() async throws(AWSError) -> Lease? {
    if let container = try await container() { return container }
    let roles: String = "iam/security-credentials/"
    guard let metadata = try await metadata(), let role = try await metadata.value(roles), !role.isEmpty,
      let document = try await metadata.value(roles + percentEncoded(role))
    else { return nil }
    return try Self.lease(document: Array(document.utf8), from: "the instance's role")
  }

  private func metadata() async throws(AWSError) -> InstanceMetadata? {
    guard let endpoint = InstanceMetadata.endpoint(configuration, vendor: .detect(configuration)) else { return nil }
    return try await InstanceMetadata(endpoint: endpoint)
  }

  /// The profile's settings from both shared files.
  private func profile() throws(AWSError) -> [String: String] {
    let name: String? = configuration.profile ?? configuration["AWS_PROFILE"]
    let folder: String = (configuration["HOME"] ?? "/root") + "/.aws"
    let paths: [String] = [
      configuration["AWS_CONFIG_FILE"] ?? folder + "/config",
      configuration["AWS_SHARED_CREDENTIALS_FILE"] ?? folder + "/credentials",
    ]
    var settings: [String: String] = [:]
    for path in paths {
      guard let bytes = try? Files.read(path, limit: 1 << 20) else { continue }
      do throws(TextFile.EncodingError) {
        settings.merge(AWSProfile.settings(of: name ?? "default", in: try TextFile.decode(bytes))) { $1 }
      } catch {
        throw AWSError("cannot read \(path): \(error)")
      }
    }
    if let name, settings.isEmpty {
      throw AWSError("the AWS profile \"\(name)\" is in neither \(paths[0]) nor \(paths[1])")
    }
    return settings
  }

  private func profileCredentials() throws(AWSError) -> AWSCredentials? {
    let settings: [String: String] = try profile()
    if let key = ["role_arn", "credential_process", "sso_session", "sso_start_url"].first(where: settings.keys.contains)
    {
      throw AWSError("the AWS profile has \(key), which is not supported: use an access key or the instance's role")
    }
    guard settings["aws_access_key_id"] != nil || settings["aws_secret_access_key"] != nil else { return nil }
    guard let id = settings["aws_access_key_id"], let secret = settings["aws_secret_access_key"] else {
      throw AWSError("the AWS profile has only one of aws_access_key_id and aws_secret_access_key: set both")
    }
    return AWSCredentials(accessKeyID: id, secretKey: secret, sessionToken: settings["aws_session_token"])
  }

  func webIdentity(region: String) async throws(AWSError) -> Lease? {
    guard let file = configuration["AWS_WEB_IDENTITY_TOKEN_FILE"], let role = configuration["AWS_ROLE_ARN"] else {
      return nil
    }
    let action: String = "AssumeRoleWithWebIdentity"
    let parameters: [String: String] = [
      "RoleArn": role, "RoleSessionName": configuration["AWS_ROLE_SESSION_NAME"] ?? "serai",
      "WebIdentityToken": try Self.token(in: file),
    ]
    var request: HTTPClientRequest = .query(.sts, action, parameters)
    request.url = configuration.url(of: .sts, region: region)
    let (status, body) = try await http.exchange(request)
    guard status == 200, let key = XMLNode(parsing: body)?.descendant("Credentials"), let id = key["AccessKeyId"],
      let secret = key["SecretAccessKey"], !id.isEmpty, !secret.isEmpty
    else { throw AWSError(action: action, status: status, body: body) }
    return Self.lease(
      AWSCredentials(accessKeyID: id, secretKey: secret, sessionToken: key["SessionToken"]), expiry: key["Expiration"])
  }

  private func container() async throws(AWSError) -> Lease? {
    let relative: String? = configuration["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"].map { "http://169.254.170.2" + $0 }
    guard let url = relative ?? configuration["AWS_CONTAINER_CREDENTIALS_FULL_URI"] else { return nil }
    var request: HTTPClientRequest = HTTPClientRequest(url: url, timeout: .seconds(5))
    request.headers["Authorization"] =
      try configuration["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"].map(Self.token)
      ?? configuration["AWS_CONTAINER_AUTHORIZATION_TOKEN"]
    var direct: HTTPClientConfiguration = HTTPClientConfiguration()
    direct.usesProxy = false
    let (status, body) = try await HTTPClient(configuration: direct).exchange(request)
    guard status == 200 else {
      throw AWSError(action: "reading the container's credentials", status: status, body: body)
    }
    return try Self.lease(document: body, from: "the container's endpoint")
  }

  private static func token(in file: String) throws(AWSError) -> String {
    do {
      return AWSProfile.trimmed(try TextFile.decode(Files.read(file, limit: 1 << 20))[...])
    } catch {
      throw AWSError("cannot read the token for AWS: \(error)")
    }
  }

  private static func lease(document: [UInt8], from source: String) throws(AWSError) -> Lease {
    guard let json = try? JSON.decode(JSONValue.self, from: document, limits: .request),
      let id = json["AccessKeyId"]?.stringValue, let secret = json["SecretAccessKey"]?.stringValue, !id.isEmpty,
      !secret.isEmpty
    else { throw AWSError("\(source) gave no access key: check the IAM role and its trust policy") }
    return lease(
      AWSCredentials(accessKeyID: id, secretKey: secret, sessionToken: json["Token"]?.stringValue),
      expiry: json["Expiration"]?.stringValue)
  }

  /// A temporary key is renewed five minutes early. Others are read again every minute, since files change.
  private static func lease(_ credentials: AWSCredentials, expiry: String? = nil) -> Lease {
    let end: Int64? = expiry.flatMap { Timestamp(parsing: $0) }.map { max($0.nanoseconds, 0) - 5 * minute }
    return Lease(credentials: credentials, renewal: Timestamp(nanoseconds: end ?? Clock.realtimeNanoseconds + minute))
  }
}
