internal import Codec
internal import HTTP

/// Why a call to AWS failed. It never contains a secret.
public struct AWSError: Error, Sendable, CustomStringConvertible {
  /// The service's name for the error, for example "ValidationError"; nil if no service answered.
  public let code: String?
  /// What failed, why, and what to do.
  public let description: String
  /// Whether the same request may succeed a moment later.
  let isTransient: Bool

  private static let throttlingCodes: Set<String> = [
    "Throttling", "ThrottlingException", "RequestLimitExceeded", "RequestThrottled", "RequestThrottledException",
    "TooManyRequestsException", "EC2ThrottledException",
  ]
  private static let advice: [String: String] = [
    "UnauthorizedOperation": "allow the action in the caller's IAM policy",
    "AccessDenied": "allow the action in the caller's IAM policy",
    "AccessDeniedException": "allow the action in the caller's IAM policy",
    "AuthFailure": "check the access key and this host's clock",
    "SignatureDoesNotMatch": "check the secret key and this host's clock",
    "InvalidClientTokenId": "check the access key",
  ]

  init(_ description: String, isTransient: Bool = false) {
    (code, self.description, self.isTransient) = (nil, description, isTransient)
  }

  init(_ error: HTTPClientError) {
    self.init(error.message, isTransient: [.unreachable, .timedOut, .broken].contains(error.kind))
  }

  /// From the response to `action`, in XML or JSON.
  init(action: String, status: Int, body: [UInt8]) {
    let xml: XMLNode? = XMLNode(parsing: body)
    let json: JSONValue? = try? JSON.decode(JSONValue.self, from: body, limits: .request)
    let type: String? = json?["__type"]?.stringValue?.split(separator: "#").last.map { String($0) }
    let code: String? = xml?.descendant("Code")?.text ?? type
    let message: String? = xml?.descendant("Message")?.text ?? (json?["message"] ?? json?["Message"])?.stringValue
    let parts: [String?] = ["\(action) failed with status \(status)", code, message, code.flatMap { Self.advice[$0] }]
    self.code = code
    description = parts.compactMap { $0.map { String($0.prefix(300)) } }.joined(separator: ": ")
    isTransient = status == 429 || status >= 500 || Self.throttlingCodes.contains(code ?? "")
  }

  /// Whether temporary credentials have run out.
  var isExpiry: Bool { ["ExpiredToken", "ExpiredTokenException", "RequestExpired"].contains(code) }
}
