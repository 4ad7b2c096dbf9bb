internal import Net

/// How to reach AWS. What is nil is looked up as the AWS SDKs do.
public struct AWSConfiguration: Sendable {
  /// By default from `AWS_REGION`, `AWS_DEFAULT_REGION`, the profile or the instance metadata.
  public var region: String?
  /// By default from the variables, the profile, a web identity, the container's endpoint or the instance's role.
  public var credentials: AWSCredentials?
  /// The section of the shared files; by default `AWS_PROFILE` or "default".
  public var profile: String?
  /// The URL of every service; by default `AWS_ENDPOINT_URL_<SERVICE>`, `AWS_ENDPOINT_URL` or the region's own.
  public var endpoint: String?
  /// How often a request is sent when it is throttled, or fails in the network or with a server error.
  public var attempts: Int = 4
  private let environment: [String: String]

  /// Everything from these environment variables.
  public init(environment: [String: String]) { self.environment = environment.filter { !$0.value.isEmpty } }

  /// A variable that is set and not empty.
  subscript(variable: String) -> String? { environment[variable] }

  func url(of service: AWSService, region: String) -> String {
    guard let given = endpoint ?? self["AWS_ENDPOINT_URL_" + service.variableSuffix] ?? self["AWS_ENDPOINT_URL"] else {
      let isChina: Bool = region.hasPrefix("cn-")
      let domain: String =
        self["AWS_USE_DUALSTACK_ENDPOINT"]?.lowercased() == "true"
        ? (isChina ? "api.amazonwebservices.com.cn" : "api.aws") : (isChina ? "amazonaws.com.cn" : "amazonaws.com")
      return "https://\(service.name).\(region).\(domain)/"
    }
    return (URLParts(given).scheme == nil ? "https://" : "") + given + (given.hasSuffix("/") ? "" : "/")
  }
}

/// An access key.
public struct AWSCredentials: Sendable, Equatable {
  /// The public half.
  public let accessKeyID: String
  /// The secret half.
  public let secretKey: String
  /// The token that comes with a temporary key.
  public let sessionToken: String?

  /// A permanent key, or a temporary one with its token.
  public init(accessKeyID: String, secretKey: String, sessionToken: String? = nil) {
    (self.accessKeyID, self.secretKey, self.sessionToken) = (accessKeyID, secretKey, sessionToken)
  }
}

/// One of AWS's APIs.
public struct AWSService: Sendable {
  /// In host names and signatures.
  let name: String
  /// What follows `AWS_ENDPOINT_URL_`.
  let variableSuffix: String
  /// The `Version` of the Query protocol, or the prefix of `X-Amz-Target` in the JSON protocol.
  let version: String

  /// Instances. Query protocol.
  public static let ec2: AWSService = AWSService(name: "ec2", variableSuffix: "EC2", version: "2016-11-15")
  /// Auto Scaling groups. Query protocol.
  public static let autoScaling: AWSService = AWSService(
    name: "autoscaling", variableSuffix: "AUTO_SCALING", version: "2011-01-01")
  /// Container tasks. JSON protocol.
  public static let ecs: AWSService = AWSService(
    name: "ecs", variableSuffix: "ECS", version: "AmazonEC2ContainerServiceV20141113")
  static let s3: AWSService = AWSService(name: "s3", variableSuffix: "S3", version: "2006-03-01")
  static let sts: AWSService = AWSService(name: "sts", variableSuffix: "STS", version: "2011-06-15")
}
