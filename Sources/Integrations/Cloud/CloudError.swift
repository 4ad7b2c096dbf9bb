internal import AWS

/// Why an option is unusable or a look-up failed. It never contains a secret.
public struct CloudError: Error, Sendable, CustomStringConvertible {
  /// What failed, why, and what to do.
  public let description: String
  /// The HTTP status, if a service answered.
  var status: Int?

  init(_ description: String, status: Int? = nil) { (self.description, self.status) = (description, status) }

  init(_ error: AWSError) { self.init(error.description) }
}
