internal import AWS
internal import HTTP
internal import Linux

/// Reads objects and listings of one bucket through the S3 interface.
struct ObjectStore {
  let location: ObjectLocation
  private let context: FetchContext
  private let region: String
  private let signature: AWSSignature?
  private let bearerToken: String?
  private let deadline: ContinuousClock.Instant

  /// SHA-256 of an empty request body.
  private static let emptyBodyDigest: String = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
  private static let maximumPageBytes: Int = 16 << 20
  private static let maximumKeys: Int = 100_000

  /// Takes the key from the options, else from the variables that the operator passes on. Without one requests are anonymous.
  init(_ location: ObjectLocation, _ context: FetchContext) throws(ArtifactError) {
    self.location = location
    self.context = context
    let (options, environment) = (location.options, context.limits.environment)
    deadline = .now + (location.isGoogle ? context.limits.gcsTimeout : context.limits.s3Timeout)
    let regionOfAgent = environment["AWS_REGION"] ?? environment["AWS_DEFAULT_REGION"] ?? "us-east-1"
    let region = location.region ?? (location.isGoogle ? "auto" : regionOfAgent)
    self.region = region
    var key = [options["aws_access_key_id"], options["aws_access_key_secret"], options["aws_access_token"]]
    if let name = options["aws_profile"] {
      let profile = try Self.profile(name, context)
      key = [profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["aws_session_token"]]
    } else if key[0] == nil, key[1] == nil, !location.isGoogle {
      key = [environment["AWS_ACCESS_KEY_ID"], environment["AWS_SECRET_ACCESS_KEY"], environment["AWS_SESSION_TOKEN"]]
    }
    guard (key[0] == nil) == (key[1] == nil) else {
      throw ArtifactError(
        .invalid, "\(context.what): aws_access_key_id and aws_access_key_secret must be given together")
    }
    signature = key[0].map {
      AWSSignature(accessKeyID: $0, secretKey: key[1] ?? "", sessionToken: key[2], region: region, service: "s3")
    }
    bearerToken = location.isHostedByGoogle && key[0] == nil ? environment["GOOGLE_OAUTH_ACCESS_TOKEN"] : nil
  }

  /// Passes an object to the sink and returns nil; returns the error for an object that does not exist.
  func read(_ key: String, into sink: TreeWriter.Sink) throws(ArtifactError) -> ArtifactError? {
    var query: [String: String] = [:]
    if key == location.key { query[location.isGoogle ? "generation" : "versionId"] = location.options["version"] }
    guard let rejection = try HTTPDownload.run(request(key: key, query: query), context, into: sink) else { return nil }
    guard rejection.status == .notFound else { throw error(rejection) }
    return error(rejection)
  }

  /// The keys that begin with a prefix.
  func keys(prefix: String) throws(ArtifactError) -> [String] {
    var query = ["list-type": "2", "prefix": prefix]
    var keys: [String] = []
    repeat {
      var page: [UInt8] = []
      let rejection = try HTTPDownload.run(request(key: "", query: query), context) { bytes throws(ArtifactError) in
        page += bytes
        if page.count > Self.maximumPageBytes { throw context.refusal("a page of the bucket's listing is too long") }
      }
      if let rejection { throw error(rejection) }
      guard let listing = XMLNode(parsing: page) else { throw context.refusal("the bucket's listing is not XML") }
      keys += listing.all("Contents", "Key").map(\.text)
      guard keys.count <= Self.maximumKeys else {
        throw context.refusal("it has more than \(Self.maximumKeys) objects")
      }
      query["continuation-token"] = listing["NextContinuationToken"].flatMap { $0.isEmpty ? nil : $0 }
      guard ContinuousClock.now < deadline else { throw context.refusal("listing the bucket took too long") }
    } while query["continuation-token"] != nil
    return keys
  }

  /// A request with its credentials. It follows no redirects, which would take them to another host.
  func request(key: String, query: [String: String]) -> HTTPClientRequest {
    var request = HTTPClientRequest(
      url: location.url(key: key, query: query, region: region),
      timeout: max(deadline - ContinuousClock.now, .milliseconds(1)))
    request.signature = signature
    if signature != nil { request.headers.append("x-amz-content-sha256", Self.emptyBodyDigest) }
    if let bearerToken { request.headers.append("Authorization", "Bearer \(bearerToken)") }
    return request
  }

  private func error(_ rejection: HTTPDownload.Rejection) -> ArtifactError {
    var detail = XMLNode(parsing: rejection.body)?["Code"].map { " (\($0.prefix(80)))" } ?? ""
    if let actual = rejection.headers["x-amz-bucket-region"], actual != region {
      detail += ": the bucket is in the region \(actual.prefix(80)): set options.region"
    } else if [401, 403].contains(rejection.status.rawValue), signature == nil, bearerToken == nil {
      detail +=
        ": the request was anonymous: set options.aws_access_key_id and aws_access_key_secret, or pass the agent's "
        + "credentials on with client.artifact.set_environment_variables"
    }
    return rejection.error(context, detail: detail)
  }

  /// The settings of one section of the AWS credentials file.
  private static func profile(_ name: String, _ context: FetchContext) throws(ArtifactError) -> [String: String] {
    guard let path = context.limits.environment["AWS_SHARED_CREDENTIALS_FILE"] else {
      throw ArtifactError(
        .invalid,
        "\(context.what): aws_profile needs AWS_SHARED_CREDENTIALS_FILE in the agent's environment and in "
          + "client.artifact.set_environment_variables")
    }
    let text = try context.system { () throws(SystemError) in try Files.readText(path, limit: 1 << 20) }
    let settings: [String: String] = AWSProfile.settings(of: name, in: text)
    guard !settings.isEmpty else {
      throw ArtifactError(.invalid, "\(context.what): \(path) has no profile \"\(name)\"")
    }
    return settings
  }
}
