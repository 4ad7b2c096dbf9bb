/// The key and scope of an AWS Signature Version 4, which libcurl computes.
///
/// Older versions of libcurl sign the URL as it is written: its query must be percent-encoded and sorted by name.
public struct AWSSignature: Sendable, Equatable {
  /// The public half of the key.
  public var accessKeyID: String
  /// The secret half.
  public var secretKey: String
  /// The token that comes with a temporary key.
  public var sessionToken: String?
  /// For example "us-east-1".
  public var region: String
  /// For example "s3".
  public var service: String

  /// A key with its scope.
  public init(accessKeyID: String, secretKey: String, sessionToken: String?, region: String, service: String) {
    self.accessKeyID = accessKeyID
    self.secretKey = secretKey
    self.sessionToken = sessionToken
    self.region = region
    self.service = service
  }
}
