internal import HTTP

/// The manifests and blobs of one repository.
struct RegistryBlobs: BlobSource {
  let session: RegistrySession
  let tracker: ProgressTracker

  var name: String { session.endpoint.registry }

  var isPublic: Bool { get async { await session.isAnonymous } }

  /// The digest that a tag has now, if the registry tells. Docker Hub does not count this request as a pull.
  func digest(of selector: String, retries: Bool) async throws(ImageError) -> ContentDigest? {
    Self.digest(in: try await manifestResponse(selector, .head, retries))
  }

  /// A manifest or index, verified against the digest that names it or that the registry states.
  func manifest(_ selector: String, retries: Bool = true) async throws -> (bytes: [UInt8], digest: ContentDigest) {
    let (bytes, response) = try await whole(limit: ImageLimits.manifestBytes, "the manifest") {
      try await manifestResponse(selector, .get, retries)
    }
    let digest = try ContentDigest(parsing: selector) ?? Self.digest(in: response) ?? ContentDigest(of: bytes)
    try digest.verify(bytes, of: "the manifest")
    return (bytes, digest)
  }

  func configuration(_ blob: Descriptor) async throws -> [UInt8] {
    let (bytes, _) = try await whole(limit: ImageLimits.configurationBytes, "the image's configuration") {
      try await session.open("blobs/\(blob.digest)")
    }
    try blob.digest.verify(bytes, of: "the image's configuration")
    return bytes
  }

  func origin(of blob: Descriptor) -> String { "\(name)/\(session.endpoint.repository)@\(blob.digest)" }

  /// The registry is believed about its own repositories only: another one could claim to have any digest.
  func provides(_ blob: Descriptor, knownFrom origins: [String]) async -> Bool {
    if origins.contains(origin(of: blob)) { return true }
    guard origins.contains(where: { $0.hasPrefix("\(name)/") && $0.hasSuffix("@\(blob.digest)") }) else { return false }
    return (try? await session.open("blobs/\(blob.digest)", method: .head, retries: false)) != nil
  }

  /// A broken download continues where it stopped, for as long as attempts make progress.
  func read(_ blob: Descriptor, into queue: ChunkQueue) async throws {
    var offset: Int64 = 0
    var failures: Int = 0
    while offset < blob.size {
      let start = offset
      // Digests and ranges refer to the stored bytes, also where storage labels a layer `Content-Encoding: gzip`.
      var headers: HTTPHeaders = ["Accept-Encoding": "identity"]
      if start > 0 { headers["Range"] = "bytes=\(start)-" }
      let response = try await session.open("blobs/\(blob.digest)", headers: headers)
      let failure = try await copy(response, of: blob, &offset, into: queue)
      if offset > start {
        failures = 0
      } else {
        let delays: [Duration] = failure.kind == .temporary ? session.outageDelays : RegistrySession.retryDelays
        guard failures < delays.count else { throw failure }
        try await pause(delays[failures])
        failures += 1
      }
    }
  }

  /// Passes on the part of a body that lies behind `offset`. Returns the error to report if more is missing.
  private func copy(
    _ response: HTTPClientResponse, of blob: Descriptor, _ offset: inout Int64, into queue: ChunkQueue
  ) async throws -> ImageError {
    // A server that ignores the range sends the blob from its beginning.
    let range = response.status == .partialContent ? response.headers["Content-Range"]?.after("bytes ") : "0-"
    guard var position = Int64(range?.byteSplit("-").first, in: 0...offset) else {
      throw ImageError(.refused, "the registry sent a different range than was asked for")
    }
    var failure = ImageError(.corrupt, "it is shorter than the \(blob.size) bytes that the manifest states")
    var batch: [UInt8] = []
    do {
      for try await chunk in response {
        guard Int64(chunk.count) <= blob.size - position else {
          throw ImageError(.corrupt, "it is longer than the \(blob.size) bytes that the manifest states")
        }
        let fresh = chunk.dropFirst(Int(offset - position))
        position += Int64(chunk.count)
        offset += Int64(fresh.count)
        if batch.isEmpty { batch.reserveCapacity(ChunkQueue.chunkBytes + (64 << 10)) }
        batch.append(contentsOf: fresh)
        tracker.add(bytes: Int64(fresh.count))
        guard batch.count >= ChunkQueue.chunkBytes else { continue }
        try await queue.send(batch)
        batch = []
      }
    } catch let error as HTTPClientError {
      if error.kind == .cancelled { throw ImageError.cancelled }
      failure = ImageError(
        .temporary, "the download broke off after \(offset) of \(blob.size) bytes and made no progress")
    }
    try await queue.send(batch)
    return failure
  }

  private func manifestResponse(
    _ selector: String, _ method: HTTPMethod, _ retries: Bool
  ) async throws(ImageError) -> HTTPClientResponse {
    try await session.open(
      "manifests/\(selector)", method: method, headers: ["Accept": ManifestDocument.mediaTypes], retries: retries)
  }

  /// Reads a small document, from its beginning again if the connection breaks.
  private func whole(
    limit: Int, _ what: String, _ open: () async throws -> HTTPClientResponse
  ) async throws -> ([UInt8], HTTPClientResponse) {
    var delays = session.outageDelays[...]
    while true {
      let response = try await open()
      do throws(HTTPClientError) {
        return (try await response.bytes(upTo: limit), response)
      } catch {
        if error.kind == .limit { throw ImageError(.refused, "\(what) is larger than the limit of \(limit >> 20) MiB") }
        guard let delay = delays.popFirst() else { throw ImageError(.temporary, "the download of \(what) broke off") }
        try await pause(delay)
      }
    }
  }

  private static func digest(in response: HTTPClientResponse) -> ContentDigest? {
    response.headers["Docker-Content-Digest"].flatMap { ContentDigest(parsing: $0) }
  }
}
