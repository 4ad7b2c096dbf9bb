internal import AWS
internal import Codec
internal import HTTP
internal import Linux

/// Reads objects and listings of one bucket through the S3 interface.
struct ObjectStore {
  let location: ObjectLocation
  private let context: FetchContext
  private let region: String
  private let signature: AWSSignature?
  /// Of the machine's role, if there are no other credentials.
  private let role: Result<AWSCredentials?, AWSError>
  private let bearerToken: String?
  private let deadline: ContinuousClock.Instant

  private static let maximumPageBytes: Int = 16 << 20
  private static let maximumKeys: Int = 100_000
  /// As in S3 and Google Cloud Storage.
  private static let maximumKeyBytes: Int = 1024

  /// Takes the key from the options, else from the variables that the operator passes on, else from the role. Without one
  /// requests are anonymous.
  init(
    _ location: ObjectLocation, _ context: FetchContext, role: Result<AWSCredentials?, AWSError> = .success(nil)
  ) throws(ArtifactError) {
    self.role = role
    self.location = location
    self.context = context
    let (options, environment) = (location.options, context.limits.environment)
    deadline = .now + (location.isGoogle ? context.limits.gcsTimeout : context.limits.s3Timeout)
    let region: String = Self.region(of: location, context.limits)
    self.region = region
    var key = [options["aws_access_key_id"], options["aws_access_key_secret"], options["aws_access_token"]]
    if let name = options["aws_profile"] {
      let profile = try Self.profile(name, context)
      key = [profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["aws_session_token"]]
    } else if key[0] == nil, key[1] == nil, !location.isGoogle {
      key = [environment["AWS_ACCESS_KEY_ID"], environment["AWS_SECRET_ACCESS_KEY"], environment["AWS_SESSION_TOKEN"]]
    }
    if let own = try? role.get() { key = [own.accessKeyID, own.secretKey, own.sessionToken] }
    guard (key[0] == nil) == (key[1] == nil) else {
      throw ArtifactError(
        .invalid, "\(context.what): aws_access_key_id and aws_access_key_secret must be given together")
    }
    signature = key[0].map {
      AWSSignature(accessKeyID: $0, secretKey: key[1] ?? "", sessionToken: key[2], region: region, service: "s3")
    }
    bearerToken = location.isHostedByGoogle && key[0] == nil ? environment["GOOGLE_OAUTH_ACCESS_TOKEN"] : nil
  }

  static func region(of location: ObjectLocation, _ limits: ArtifactLimits) -> String {
    let ofAgent: String = limits.environment["AWS_REGION"] ?? limits.environment["AWS_DEFAULT_REGION"] ?? "us-east-1"
    return location.region ?? (location.isGoogle ? "auto" : ofAgent)
  }

  private var usesRole: Bool { (try? role.get()) != nil }

  /// A public bucket may refuse the role, as any store does that is not Amazon's. It is then asked anonymously.
  private func get(
    _ request: HTTPClientRequest, into sink: Extraction.Sink
  ) throws(ArtifactError) -> HTTPDownload.Rejection? {
    guard let rejection = try HTTPDownload.run(request, context, into: sink) else { return nil }
    guard usesRole, [400, 401, 403].contains(rejection.status.rawValue) else { return rejection }
    var anonymous: HTTPClientRequest = request
    anonymous.signature = nil
    return try HTTPDownload.run(anonymous, context, into: sink).map { $0.status == .notFound ? $0 : rejection }
  }

  /// Passes an object to the sink and returns nil; returns the error for an object that does not exist.
  func read(_ key: String, into sink: Extraction.Sink) throws(ArtifactError) -> ArtifactError? {
    var query: [String: String] = [:]
    if key == location.key { query[location.isGoogle ? "generation" : "versionId"] = location.options["version"] }
    guard let rejection = try get(request(key: key, query: query), into: sink) else { return nil }
    guard rejection.status == .notFound else { throw error(rejection) }
    return error(rejection)
  }

  /// The keys that begin with a prefix.
  func keys(prefix: String) throws(ArtifactError) -> [String] {
    var query = ["list-type": "2", "prefix": prefix]
    var keys: [String] = []
    repeat {
      var page: [UInt8] = []
      let rejection = try get(request(key: "", query: query)) { bytes throws(ArtifactError) in
        page += bytes
        if page.count > Self.maximumPageBytes { throw context.refusal("a page of the bucket's listing is too long") }
      }
      if let rejection { throw error(rejection) }
      guard let listing = XMLNode(parsing: page) else { throw context.refusal("the bucket's listing is not XML") }
      let listed = listing.all("Contents", "Key").map(\.text)
      guard listed.allSatisfy({ $0.utf8.count <= Self.maximumKeyBytes }) else {
        throw context.refusal("it has a key of more than \(Self.maximumKeyBytes) bytes")
      }
      keys += listed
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
    if let bearerToken { request.headers.append("Authorization", "Bearer \(bearerToken)") }
    return request
  }

  private func error(_ rejection: HTTPDownload.Rejection) -> ArtifactError {
    let code: String? = XMLNode(parsing: rejection.body)?["Code"]
    var detail = code.map { " (\($0.prefix(80)))" } ?? ""
    let isDenied: Bool = [401, 403].contains(rejection.status.rawValue)
    // The next attempt asks for the role's key again.
    var isTemporary: Bool = usesRole && code == "ExpiredToken"
    if let actual = rejection.headers["x-amz-bucket-region"], actual != region {
      detail += ": the bucket is in the region \(actual.prefix(80)): set options.region"
    } else if isDenied, usesRole {
      detail +=
        ": allow s3:GetObject, and s3:ListBucket for a prefix, to the instance's role, or set options.aws_access_key_id"
    } else if isDenied, case .failure(let cause) = role {
      detail += ": the request was anonymous, because the instance's role could not be read: \(cause)"
      isTemporary = true
    } else if isDenied, signature == nil, bearerToken == nil {
      detail +=
        ": the request was anonymous: set options.aws_access_key_id and aws_access_key_secret, or pass the agent's "
        + "credentials on with client.artifact.set_environment_variables"
    }
    var error: ArtifactError = rejection.error(context, detail: detail)
    if isTemporary { error.kind = .temporary }
    return error
  }

  /// The settings of one section of the AWS credentials file.
  private static func profile(_ name: String, _ context: FetchContext) throws(ArtifactError) -> [String: String] {
    guard let path = context.limits.environment["AWS_SHARED_CREDENTIALS_FILE"] else {
      throw ArtifactError(
        .invalid,
        "\(context.what): aws_profile needs AWS_SHARED_CREDENTIALS_FILE in the agent's environment and in "
          + "client.artifact.set_environment_variables")
    }
    let bytes = try context.system { () throws(SystemError) in try Files.read(path, limit: 1 << 20) }
    let text: String
    do { text = try TextFile.decode(bytes) } catch {
      throw ArtifactError(.invalid, "\(context.what): \(path): \(error)")
    }
    let settings: [String: String] = AWSProfile.settings(of: name, in: text)
    guard !settings.isEmpty else {
      throw ArtifactError(.invalid, "\(context.what): \(path) has no profile \"\(name)\"")
    }
    return settings
  }
}
