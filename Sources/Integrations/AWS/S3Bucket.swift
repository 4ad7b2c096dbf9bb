internal import Codec
internal import HTTP

/// The objects of one S3 bucket.
public struct S3Bucket: Sendable {
  private static let mostPages: Int = 1000

  private let client: AWSClient
  private let name: String

  /// Sends nothing yet.
  public init(_ name: String, client: AWSClient) {
    self.name = name
    self.client = client
  }

  /// The keys that begin with a prefix.
  public func keys(below prefix: String) async throws(AWSError) -> [String] {
    var keys: [String] = []
    var query = ["list-type": "2", "prefix": prefix]

    for _ in 0..<Self.mostPages {
      let page = try Self.document(try await send(.get, "", query, "ListObjectsV2").body, named: "ListBucketResult")
      keys += page.all("Contents").compactMap { $0["Key"] }
      guard let token = page["NextContinuationToken"], !token.isEmpty else { return keys }
      query["continuation-token"] = token
    }
    throw AWSError("the list of bucket \"\(name)\" does not end: check the endpoint")
  }

  /// Reads an object, or a range that it has. At most 32 MiB.
  public func get(_ key: String, range: Range<Int64>? = nil) async throws(AWSError) -> [UInt8] {
    var headers = HTTPHeaders()
    headers["Range"] = range.map { "bytes=\($0.lowerBound)-\($0.upperBound - 1)" }
    let body = try await send(.get, key, [:], "GetObject", headers: headers).body

    guard range == nil || range?.count == body.count else { throw AWSError("the object \(key) is cut short") }
    return body
  }

  /// Writes a small object.
  public func put(_ key: String, _ bytes: [UInt8]) async throws(AWSError) {
    _ = try await send(.put, key, [:], "PutObject", body: bytes)
  }

  /// An object that is missing is no error.
  public func delete(_ key: String) async throws(AWSError) { _ = try await send(.delete, key, [:], "DeleteObject") }

  // MARK: Large objects

  /// An object that is written in parts. It exists only once it is finished.
  public struct Upload: Sendable {
    fileprivate let key: String
    fileprivate let id: String
    fileprivate var tags: [String] = []

    /// How many parts it has. S3 takes 10,000.
    public var partCount: Int { tags.count }
  }

  /// The caller must finish or abandon it, or its parts keep their space.
  public func beginUpload(_ key: String) async throws(AWSError) -> Upload {
    let body = try await send(.post, key, ["uploads": ""], "CreateMultipartUpload", body: []).body
    return Upload(key: key, id: try Self.document(body, named: "InitiateMultipartUploadResult")["UploadId"] ?? "")
  }

  /// Each part but the last needs at least 5 MiB.
  public func add(_ part: [UInt8], to upload: inout Upload) async throws(AWSError) {
    let query = ["uploadId": upload.id, "partNumber": "\(upload.partCount + 1)"]
    upload.tags.append(try await send(.put, upload.key, query, "UploadPart", body: part).headers["ETag"] ?? "")
  }

  /// Makes the object of the parts.
  public func finish(_ upload: Upload) async throws(AWSError) {
    let parts = upload.tags.enumerated().map { "<Part><PartNumber>\($0 + 1)</PartNumber><ETag>\($1)</ETag></Part>" }
    let list = Array("<CompleteMultipartUpload>\(parts.joined())</CompleteMultipartUpload>".utf8)
    let answer = try await send(.post, upload.key, ["uploadId": upload.id], "CompleteMultipartUpload", body: list)

    // This action can fail with the status 200.
    _ = try Self.document(answer.body, named: "CompleteMultipartUploadResult")
  }

  /// Deletes the parts.
  public func abandon(_ upload: Upload) async throws(AWSError) {
    _ = try await send(.delete, upload.key, ["uploadId": upload.id], "AbortMultipartUpload")
  }

  private static func document(_ body: [UInt8], named name: String) throws(AWSError) -> XMLNode {
    guard let root = XMLNode(parsing: body), root.name == name else {
      throw AWSError(action: "reading S3's \(name)", status: 200, body: body)
    }
    return root
  }

  private func send(
    _ method: HTTPMethod, _ key: String, _ query: [String: String], _ action: String, headers: HTTPHeaders = [:],
    body: [UInt8]? = nil
  ) async throws(AWSError) -> (headers: HTTPHeaders, body: [UInt8]) {
    let path = ([name] + key.split(separator: "/").map { percentEncoded(String($0)) }).joined(separator: "/")
    let items = query.map { "\($0.key)=\(percentEncoded($0.value))" }.sorted().joined(separator: "&")

    var request = HTTPClientRequest(
      method: method, url: path + (items.isEmpty ? "" : "?" + items), headers: headers, body: body,
      timeout: .seconds(300))
    if body != nil { request.headers["Content-Type"] = "application/octet-stream" }
    return try await client.send(request, to: .s3, action: action)
  }
}
