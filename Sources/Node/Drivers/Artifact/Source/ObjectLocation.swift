internal import HTTP

/// An object, or a prefix of objects, in S3, Google Cloud Storage or a compatible store. All of them are read through the
/// S3 interface, which Google offers as its XML API.
struct ObjectLocation: Equatable, Sendable {
  /// `scheme://host:port`; nil for Amazon's endpoint of the region.
  private(set) var endpoint: String?
  private(set) var bucket: String = ""
  /// Decoded; empty for the whole bucket.
  private(set) var key: String = ""
  /// From the host name or the option `region`.
  private(set) var region: String?
  let isGoogle: Bool
  let options: [String: String]

  private static let googleEndpoint: String = "https://storage.googleapis.com"

  static func isAmazon(_ host: String) -> Bool {
    host.hasSuffix(".amazonaws.com") || host.hasSuffix(".amazonaws.com.cn")
  }

  static func isGoogle(_ host: String) -> Bool { host == "www.googleapis.com" || host == "storage.googleapis.com" }

  /// - Throws: `.invalid` when no bucket is named or an option is unknown.
  init(_ address: SourceAddress, options: [String: String], _ what: String) throws(ArtifactError) {
    try ArtifactSource.refuse(
      options,
      except: ["aws_access_key_id", "aws_access_key_secret", "aws_access_token", "aws_profile", "region", "version"],
      what)
    self.options = options.filter { !$0.value.isEmpty }
    isGoogle = address.getter != "s3"
    var parts = address.path.pieces(between: "/").map(\.percentDecoded)
    let isHTTP = ["http", "https"].contains(address.scheme)
    if isGoogle {
      endpoint = isHTTP && !Self.isGoogle(address.host) ? "\(address.scheme)://\(address.host)" : Self.googleEndpoint
      if !isHTTP { bucket = address.host } else if parts.starts(with: ["storage", "v1"]) { parts.removeFirst(2) }
    } else if Self.isAmazon(address.host) {
      readAmazonHost(address.host)
    } else if isHTTP {
      endpoint = "\(address.scheme)://\(address.host)"
    } else {
      bucket = address.host
    }
    if bucket.isEmpty, !parts.isEmpty { bucket = parts.removeFirst() }
    key = parts.joined(separator: "/") + (!parts.isEmpty && address.path.hasSuffix("/") ? "/" : "")
    region = region ?? self.options["region"]
    guard !bucket.isEmpty else { throw ArtifactError(.invalid, "\(what): the URL names no bucket") }
    guard (region ?? "").utf8.allSatisfy({ $0 == UInt8(ascii: "_") || Self.isLabelByte($0) }) else {
      throw ArtifactError(.invalid, "\(what): the option region must be a name such as eu-west-1")
    }
  }

  private static func isLabelByte(_ byte: UInt8) -> Bool {
    let character = Character(Unicode.Scalar(byte))
    return character.isASCII && (character.isLetter || character.isNumber || character == "-")
  }

  /// Reads `[bucket.]s3[-region | [.dualstack].region].amazonaws.com`.
  private mutating func readAmazonHost(_ host: String) {
    let labels = host.pieces(between: ".")
    guard let service = labels.lastIndex(where: { $0 == "s3" || $0.hasPrefix("s3-") }) else {
      endpoint = "https://" + host
      return
    }
    bucket = labels[..<service].joined(separator: ".")
    region = labels[(service + 1)...].prefix { $0 != "amazonaws" }.first { $0 != "dualstack" }
    if region == nil, labels[service] != "s3" { region = String(labels[service].dropFirst(3)) }
    if region != nil { endpoint = "https://" + labels[service...].joined(separator: ".") }
  }

  /// Whether requests go to Google itself, the only host that may see the agent's OAuth token.
  var isHostedByGoogle: Bool { endpoint == Self.googleEndpoint }

  /// The URL of an object, or of the bucket for an empty key, in the canonical form that signatures need.
  func url(key: String, query: [String: String], region: String) -> String {
    let segments = key.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
    let path = segments.map { percentEncoded(String(decoding: $0, as: UTF8.self)) }.joined(separator: "/")
    let items = query.sorted { $0.key < $1.key }.map { "\($0.key)=\(percentEncoded($0.value))" }
    return "\(endpoint ?? "https://s3.\(region).amazonaws.com")/\(percentEncoded(bucket))"
      + (key.isEmpty ? "" : "/" + path) + (items.isEmpty ? "" : "?" + items.joined(separator: "&"))
  }
}
