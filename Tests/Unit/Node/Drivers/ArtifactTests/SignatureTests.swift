import BaseEncoding
import Digests
import HTTP
import Testing

@testable import Artifact

/// A store that verifies Signature Version 4 as Amazon documents it, which moto does not do.
@Suite(.timeLimit(.minutes(10))) struct ArtifactSignatureTests {
  private static let secret: String = "se/cr+et:x"

  private static func isSigned(_ request: HTTPRequest) throws -> Bool {
    let fields = (request.headers["Authorization"] ?? "").filter { $0 != "," }.pieces(between: " ")
    let values = fields.compactMap { $0.cut(at: "=")?.after }
    guard values.count == 3, let scope = values[0].cut(at: "id/")?.after, scope.hasSuffix("/eu-west-1/s3/aws4_request")
    else { return false }
    let query = (request.target.raw.cut(at: "?")?.after ?? "").pieces(between: "&").compactMap { $0.cut(at: "=") }
    let canonical = [
      "GET", request.target.segments.map { "/" + percentEncoded($0) }.joined(),
      query.map { "\($0.before)=\(percentEncoded($0.after.percentDecoded))" }.sorted().joined(separator: "&"),
      values[1].pieces(between: ";").map { "\($0):\(request.headers[$0] ?? "")\n" }.joined(), values[1],
      request.headers["x-amz-content-sha256"] ?? "",
    ]
    let digest = Base16.text(try Digest.of(Array(canonical.joined(separator: "\n").utf8), .sha256))
    let message = ["AWS4-HMAC-SHA256", request.headers["x-amz-date"] ?? "", scope, digest].joined(separator: "\n")
    var key = Array("AWS4\(secret)".utf8)
    for part in scope.pieces(between: "/") + [message] { key = try Digest.hmac(Array(part.utf8), key: key, .sha256) }
    return Base16.text(key) == values[2]
  }

  @Test func requestsForListingsAndObjectsAreSigned() async throws {
    let server = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) { request in
      guard (try? Self.isSigned(request)) == true else {
        return .text("<Error><Code>SignatureDoesNotMatch</Code></Error>", status: .forbidden)
      }
      let listing = "<ListBucketResult><Contents><Key>a b/c+d&#xE9;</Key></Contents></ListBucketResult>"
      return .text(request.target.path == "/bucket" ? listing : "content")
    }
    guard case .tcp(_, let port)? = try server.start().first else { throw ArtifactError(.system, "no port") }
    try await Scratch.with([:]) { scratch in
      let source = "s3::http://127.0.0.1:\(port)/bucket/a b/?region=eu-west-1&aws_access_key_id=id"
      try await scratch.fetch(source: source, options: ["aws_access_key_secret": Self.secret])
      #expect(try scratch.text("local/c+dé").hasPrefix("content"))
      await expectFailure("SignatureDoesNotMatch") {
        try await scratch.fetch(source: source, options: ["aws_access_key_secret": "wrong"])
      }
    }
    await server.stop()
  }
}
