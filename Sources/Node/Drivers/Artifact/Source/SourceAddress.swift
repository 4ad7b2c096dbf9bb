/// A `source` taken apart as `getter::scheme://authority/path//subdirectory?query`, with go-getter's shorthands expanded.
struct SourceAddress: Equatable, Sendable {
  /// What stands before `::`, else what the shorthand or the scheme implies.
  var getter: String
  var scheme: String
  /// `user:password@host:port`; empty for a path of this host.
  var authority: String
  /// Percent-encoded as it was written; empty or beginning with a slash.
  var path: String
  /// What stands behind `//`, decoded.
  var subdirectory: String = ""
  /// The items of the query as they were written.
  var query: [String]

  /// Hosts whose `host/owner/repository` stands for a git repository.
  private static let gitHosts: Set<String> = ["github.com", "gitlab.com", "bitbucket.org"]

  /// Host and port.
  var host: String { authority.pieces(between: "@").last ?? "" }

  /// - Throws: `.invalid` for text that is neither a URL nor a shorthand.
  init(_ source: String) throws(ArtifactError) {
    var rest = source
    var forced: String?
    if let (name, after) = rest.cut(at: "::"), !name.isEmpty, name.allSatisfy({ $0.isLetter || $0.isNumber }) {
      (forced, rest) = (name, after)
    }
    rest = rest.cut(at: "#")?.before ?? rest
    query = rest.cut(at: "?")?.after.pieces(between: "&") ?? []
    rest = rest.cut(at: "?")?.before ?? rest
    scheme = ""
    if let (name, after) = rest.cut(at: "://") {
      (scheme, rest) = (name.lowercased(), after)
    } else if rest.utf8.first == UInt8(ascii: "/") {
      // A plain path is not percent-encoded.
      (scheme, rest) = ("file", rest.unicodeScalars.map { $0 == "%" ? "%25" : String($0) }.joined())
    }
    (authority, path) = rest.cut(at: "/").map { ($0.before, "/" + $0.after) } ?? (rest, "")
    // A double slash at the very beginning of a path of this host divides nothing.
    if authority.isEmpty { path = "/" + String(decoding: path.utf8.drop { $0 == UInt8(ascii: "/") }, as: UTF8.self) }
    if let (before, after) = path.cut(at: "//") { (path, subdirectory) = (before, after.percentDecoded) }
    getter = forced ?? scheme
    if scheme.isEmpty { try expandShorthand(forced: forced) }
  }

  private mutating func expandShorthand(forced: String?) throws(ArtifactError) {
    let parts = path.pieces(between: "/")
    let implied: String
    scheme = "https"
    if let (user, place) = authority.cut(at: "@"), user == "git" || forced == "git" {
      // The notation of scp: git@host:owner/repository.
      (implied, scheme) = ("git", "ssh")
      if let (host, first) = place.cut(at: ":") {
        authority = "\(user)@\(host)"
        path = "/" + (first + path).pieces(between: "/").joined(separator: "/")
      }
    } else if Self.gitHosts.contains(authority), parts.count >= 2 {
      implied = "git"
      // GitLab nests groups: there the name that ends in ".git", or "//", marks the end of the repository's path.
      let isNested = authority == "gitlab.com" && !subdirectory.isEmpty
      let count = parts.firstIndex { $0.hasSuffix(".git") }.map { $0 + 1 } ?? (isNested ? parts.count : 2)
      path = "/" + parts[..<count].joined(separator: "/")
      if !path.hasSuffix(".git") { path += ".git" }
      subdirectory = (parts[count...].map(\.percentDecoded) + [subdirectory]).joined(separator: "/")
    } else if ObjectLocation.isAmazon(authority) {
      implied = "s3"
    } else if ObjectLocation.isGoogle(authority) {
      implied = "gcs"
    } else {
      throw ArtifactError(
        .invalid,
        "artifact source \"\(host)\(path)\": write a URL that begins with https://, http://, file:///, git::, s3:: or gcs::"
      )
    }
    getter = forced ?? implied
  }
}
