internal import Async
internal import HTTP
internal import Locks

/// What the store has under a request's name.
struct CachedName: Sendable {
  let id: String
  /// Of the manifest or index.
  let digest: String
  /// Whether the requester has proven before that the registry serves it to them.
  let isAllowed: Bool
  /// Whether the request takes it without asking the registry.
  let suffices: Bool

  /// Blocks.
  init?(_ request: PullRequest, _ catalog: Catalog, _ settings: ImageStoreSettings) throws {
    guard let found = catalog.index.withLock({ $0.image(for: request.reference) }) else { return nil }
    id = found.id
    digest = found.name.digest
    func has(_ grant: String) -> Bool {
      found.name.grants.contains(grant) || (!request.verifiesTLS && found.name.grants.contains(Grant.unverified(grant)))
    }
    if has(Grant.everybody) {
      isAllowed = true
    } else if let credentials = request.credentials {
      isAllowed = has(try Grant.credentials(credentials, registry: request.reference.registry))
    } else if has(Grant.node), let node = try? NodeCredentials(settings) {
      isAllowed = try settings.registries.endpoints(for: request.reference).contains(where: node.covers)
    } else {
      isAllowed = false
    }

    let isAnswered: Bool =
      request.policy == .refresh && request.reusesAnswer && found.name.generation >= request.generation
    suffices = isAllowed && (request.policy == .ifMissing || isAnswered)
  }
}

/// One pull: tries the mirrors and then the registry, and returns the id of the stored image.
struct RegistryPull: Sendable {
  /// How long a registry may take to say what a tag stands for, while the cached image could be used.
  private static let refreshTimeout: Duration = .seconds(4)
  /// A download that has begun can be resumed, so it is not waited for as long as the first byte.
  private static let stallTimeout: Duration = .seconds(30)

  let request: PullRequest
  let assembly: ImageAssembly
  private let client: HTTPClient
  /// Returns the digest that the name stands for instead.
  private let onlyLooksUp: Bool
  private var hasFallback: Bool = false

  init(_ request: PullRequest, _ assembly: ImageAssembly, onlyLooksUp: Bool = false) {
    self.onlyLooksUp = onlyLooksUp
    self.request = request
    self.assembly = assembly
    var configuration = HTTPClientConfiguration()
    configuration.firstByteTimeout = assembly.settings.registries.activityTimeout
    configuration.idleTimeout = min(Self.stallTimeout, assembly.settings.registries.activityTimeout)
    configuration.bufferBytes = 1 << 20
    configuration.dialGuard = request.dialGuard
    client = HTTPClient(configuration: configuration)
  }

  func run() async throws -> String {
    let cached = try await blocking { try CachedName(request, assembly.catalog, assembly.settings) }
    // Another pull may have ended since the caller looked.
    if let cached, cached.suffices { return cached.id }

    let fallback: String? = try await fallbackImage()
    var failures: [ImageError] = []
    for endpoint in try assembly.settings.registries.endpoints(for: request.reference) {
      do {
        var pull = self
        pull.hasFallback = fallback != nil
        return try await pull.pull(
          from: endpoint, cached, retries: fallback == nil && !endpoint.isMirror && !onlyLooksUp)
      } catch {
        let failure = ImageError(error)
        if [.cancelled, .noSpace].contains(failure.kind) { throw failure }
        failures.append(endpoint.isMirror ? failure.prefixed("mirror \(endpoint.host)") : failure)
      }
    }
    let kind = failures.last?.kind ?? .notFound
    if let fallback, kind == .temporary {
      assembly.tracker.note(
        "using the cached image, because the registry is unavailable: \(failures.last?.message ?? "")")
      return fallback
    }
    throw ImageError(kind, failures.reversed().map(\.message).joined(separator: "; "))
  }

  /// The id of the cached image that may serve while the registry does not answer.
  private func fallbackImage() async throws -> String? {
    guard request.policy == .refresh, let digest = request.fallbackDigest else { return nil }

    var earlier: PullRequest = request
    earlier.reference = try ImageReference(parsing: "\(request.reference)@\(digest)")
    let cached = try await blocking { [earlier] in try CachedName(earlier, assembly.catalog, assembly.settings) }
    return cached?.isAllowed == true ? cached?.id : nil
  }

  private func pull(from endpoint: RegistryEndpoint, _ cached: CachedName?, retries: Bool) async throws -> String {
    // A task's credentials are for its registry and never go to a mirror.
    let own = endpoint.isMirror ? nil : request.credentials
    let grant = try own.map { try Grant.credentials($0, registry: request.reference.registry) } ?? Grant.node
    var credentials = own
    do {
      if own == nil {
        credentials = try await blocking { try NodeCredentials(assembly.settings).credentials(for: endpoint) }
      }
    } catch {
      guard request.ignoresAuthFailure || endpoint.isMirror else { throw error }
    }
    do {
      return try await pull(from: endpoint, as: credentials, grant, cached, retries: retries)
    } catch {
      guard ImageError(error).kind == .denied, !endpoint.isMirror else { throw error }

      // A new version that is refused must not take the image from the version that still runs, and has to restart from it.
      if request.policy != .refresh || request.reference.isLatest {
        let refused = credentials == nil ? [Grant.everybody, Grant.node] : [grant]
        try await blocking { try assembly.catalog.revoke(refused, from: request.reference) }
      }
      guard request.ignoresAuthFailure, credentials != nil else { throw error }
      return try await pull(from: endpoint, as: nil, grant, cached, retries: retries)
    }
  }

  private func pull(
    from endpoint: RegistryEndpoint, as credentials: RegistryCredentials?, _ grant: String, _ cached: CachedName?,
    retries: Bool
  ) async throws -> String {
    let registries = assembly.settings.registries
    var tls = try await blocking { try RegistryTrust.tls(for: endpoint, registries, scratch: assembly.scratch) }
    tls.skipVerify = !request.verifiesTLS
    let transport = RegistryTransport(client: client, settings: registries, registry: endpoint.host, tls: tls)
    let blobs = RegistryBlobs(
      session: RegistrySession(
        endpoint, transport, credentials: credentials, tracker: assembly.tracker, outlastsOutages: retries),
      tracker: assembly.tracker)
    if onlyLooksUp {
      switch try await lookUp(in: blobs, cached, retries: retries) {
      case .unchanged(let cached): return cached.digest
      case .manifest(_, let digest): return digest.description
      }
    }
    let (id, digest) = try await fetch(from: blobs, cached, retries: retries)
    let proof = await blobs.isPublic ? Grant.everybody : grant
    let name = NameRecord(
      name: request.reference.description, digest: digest,
      grants: [request.verifiesTLS ? proof : Grant.unverified(proof)], generation: request.generation)
    try await blocking { try assembly.catalog.setName(name, of: id) }
    return id
  }

  private func fetch(
    from blobs: RegistryBlobs, _ cached: CachedName?, retries: Bool
  ) async throws -> (id: String, digest: String) {
    let lookUp: @Sendable () async throws -> Lookup = { try await self.lookUp(in: blobs, cached, retries: retries) }
    guard let found = try await hasFallback ? withTimeout(Self.refreshTimeout, lookUp) : lookUp() else {
      throw Task.isCancelled
        ? ImageError.cancelled : ImageError(.temporary, "no answer within \(Self.refreshTimeout.components.seconds) s")
    }
    let (bytes, digest): ([UInt8], ContentDigest)
    switch found {
    case .unchanged(let cached): return (cached.id, cached.digest)
    case .manifest(let content, let name): (bytes, digest) = (content, name)
    }
    let manifest = try await ManifestDocument(parsing: bytes).resolve {
      try await blobs.manifest($0.digest.description).bytes
    }
    let document = try ConfigurationDocument(parsing: try await blobs.configuration(manifest.configuration))
    try await assembly.store(document, layers: manifest.layers, from: blobs)
    return (document.id.description, digest.description)
  }

  private enum Lookup: Sendable {
    case unchanged(CachedName)
    case manifest([UInt8], ContentDigest)
  }

  private func lookUp(in blobs: RegistryBlobs, _ cached: CachedName?, retries: Bool) async throws -> Lookup {
    let selector: String = request.reference.selector
    if let cached {
      do throws(ImageError) {
        let current: ContentDigest? = try await blobs.digest(of: selector, retries: retries)
        if current?.description == cached.digest { return .unchanged(cached) }
      } catch {
        // Some registries have no HEAD, and the answer to a GET explains a refusal.
        if [.temporary, .cancelled].contains(error.kind) { throw error }
      }
    }
    let (bytes, digest) = try await blobs.manifest(selector, retries: retries)
    if let cached, cached.digest == digest.description { return .unchanged(cached) }
    return .manifest(bytes, digest)
  }
}
