import Glibc
import Linux
import Synchronization
import TestKit
import Testing

@testable import HTTP
@testable import Images

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(2))) struct RegistryProtocolTests {
  private let layer: [UInt8] = largeLayer()

  @Test func everyDigestIsVerified() async throws {
    let setup = try Setup()
    let request = try setup.registry.add("app", layers: [layer])
    for position in [0, 5000] {
      setup.registry.intercept { [layer] _, content in
        guard var bytes = content, bytes == layer else { return nil }
        bytes[position] ^= 1
        return HTTPResponse(bytes: bytes)
      }
      await expectFailure(.corrupt, "does not match") { try await setup.pull(request) }
    }
    setup.registry.intercept { [layer] _, content in content == layer ? HTTPResponse(bytes: layer + [0]) : nil }
    await expectFailure(.corrupt, "longer") { try await setup.pull(request) }
    for part in ["/blobs/", "/manifests/"] {
      setup.registry.intercept { request, content in
        guard request.target.path.contains(part), let content else { return nil }
        return HTTPResponse(headers: ["Docker-Content-Digest": digest(content)], bytes: content + [0x20])
      }
      await expectFailure(.corrupt, "does not match") { try await setup.pull(request) }
    }
    setup.registry.intercept(nil)
    let lying = try setup.registry.add("lying", layers: [layer], diffIDs: [digest([1])])
    await expectFailure(.corrupt, "uncompressed") { try await setup.pull(lying) }
    #expect(try setup.folder.names(in: "store/layers") == [])
  }

  @Test(arguments: [true, false]) func aBrokenDownloadResumes(honoursRanges: Bool) async throws {
    let setup = try Setup()
    let request = try setup.registry.add("app", layers: [layer])
    setup.registry.intercept { [layer, unowned registry = setup.registry] request, content in
      guard content == layer else { return nil }
      let asked = request.headers["Range"].flatMap { Int($0.dropFirst(6).dropLast()) }
      let start = honoursRanges ? asked ?? 0 : 0
      let end = min(layer.count, registry.downloads(of: layer).count * 150_000)
      return HTTPResponse(
        status: start > 0 ? .partialContent : .ok, headers: ["Content-Range": "bytes \(start)-\(layer.count - 1)/*"],
        body: .stream { writer in
          try await writer.write(layer[start..<end])
          if end < layer.count { throw CancellationError() }
        })
    }
    let image = try await setup.pull(request)
    #expect(try FileStatus.of(image.layers[0] + "/large").size >= 1 << 20)
    #expect(setup.registry.downloads(of: layer).last?.headers["Range"] != nil)
  }

  @Test func onlyLayersAreNotDecoded() async throws {
    let setup = try Setup()
    let packed: [UInt8] = try #require(Gzip.compress(tar()))
    let request = try setup.registry.add("app", layers: [packed], diffIDs: [digest(tar())])
    setup.registry.intercept { _, content in
      // Storage that labels a stored layer, behind a front end that compresses the rest.
      guard let content, let body = content == packed ? packed : Gzip.compress(content) else { return nil }
      return HTTPResponse(headers: ["Content-Encoding": "gzip"], bytes: body)
    }
    try await setup.pull(request)
    #expect(setup.registry.downloads(of: packed).map { $0.headers["Accept-Encoding"] } == ["identity"])
  }

  @Test(arguments: ["/token", "../../../token", "//HOST/token"]) func aRealmMayBeRelative(realm: String) async throws {
    let setup = try Setup()
    let request = try setup.registry.add("app", layers: [tar()])
    let challenge: String = "Bearer realm=\"\(realm.replacing("HOST", with: setup.registry.address))\""
    setup.registry.intercept { request, _ in
      if request.target.path == "/token" { return .text(#"{"token":"t"}"#) }
      if request.headers["Authorization"] == "Bearer t" { return nil }
      return .text("", status: .unauthorized, headers: ["WWW-Authenticate": challenge])
    }
    try await setup.pull(request)
  }

  @Test func theFirstByteMayTakeLongerThanAStall() async throws {
    let registry = try FakeRegistry()
    registry.intercept { _, _ in
      HTTPResponse(
        status: .ok, headers: [:],
        body: .stream { writer in
          try await Task.sleep(for: .seconds(3))
          try await writer.write([UInt8](repeating: 7, count: 1)[...])
          try await Task.sleep(for: .seconds(60))
        })
    }
    var configuration: HTTPClientConfiguration = .init()
    configuration.firstByteTimeout = RegistrySettings().activityTimeout
    configuration.idleTimeout = .seconds(1)

    let client: HTTPClient = .init(configuration: configuration)
    var body = try await client.request(HTTPClientRequest(url: "http://\(registry.address)/")).makeAsyncIterator()
    #expect(try await body.next() == [7])
    await #expect(throws: HTTPClientError.self) { try await body.next() }
  }

  @Test func aRateLimitIsWaitedOutOrReported() async throws {
    let setup = try Setup()
    let request = try setup.registry.add("app", layers: [tar()])
    let free = ContinuousClock.now + .seconds(1)
    setup.registry.intercept { _, _ in
      .now < free ? .text("", status: .tooManyRequests, headers: ["Retry-After": "1"]) : nil
    }
    try await setup.pull(request)
    #expect(setup.registry.requests.count { $0.target.path.contains("manifests") } <= 2)
    setup.registry.intercept { _, _ in .text("", status: .tooManyRequests, headers: ["Retry-After": "7200"]) }
    await expectFailure(.temporary, "7200 s") { try await setup.pull(try setup.registry.add("other", layers: [])) }
  }

  @Test func credentialsDoNotFollowARedirect() async throws {
    let (setup, storage) = (try Setup(), try FakeRegistry())
    let request = try setup.registry.add("app", layers: [layer])
    try storage.add("app", layers: [layer])
    setup.registry.intercept { [address = storage.address] request, _ in
      guard request.headers["Authorization"] == alice.basicAuthorization else {
        return .text("", status: .unauthorized, headers: ["WWW-Authenticate": "Basic"])
      }
      guard request.target.path.contains("/blobs/") else { return nil }
      return .text("", status: .temporaryRedirect, headers: ["Location": "http://\(address)\(request.target.path)"])
    }
    storage.intercept { [address = storage.address] _, _ in
      .text("", status: .unauthorized, headers: ["WWW-Authenticate": "Bearer realm=\"http://\(address)/token\""])
    }
    await expectFailure(.denied) { try await setup.pull(request, as: alice) }
    storage.intercept(nil)
    try await setup.pull(request, as: alice)
    #expect(storage.downloads(of: layer).count == 1)
    #expect(storage.requests.allSatisfy { $0.headers["Authorization"] == nil })

    setup.registry.intercept { request, _ in
      .text("", status: HTTPStatus(302), headers: ["Location": request.target.path])
    }
    await expectFailure(.refused, "redirected") { try await setup.pull(try setup.registry.add("loop", layers: [])) }
  }

  @Test func aRegistryThatIsRedirectedToGivesItsOwnAnonymousToken() async throws {
    let (setup, moved) = (try Setup(), try FakeRegistry())
    try moved.add("new/app", layers: [layer])
    moved.intercept { [address = moved.address] request, _ in
      if request.target.path == "/token" { return .text(#"{"token":"for \#(request.query["scope"] ?? "")"}"#) }
      if request.headers["Authorization"] == "Bearer for repository:new/app:pull" { return nil }
      return .text("", status: .unauthorized, headers: ["WWW-Authenticate": "Bearer realm=\"http://\(address)/token\""])
    }
    setup.registry.intercept { [address = moved.address] request, _ in
      guard request.headers["Authorization"] == alice.basicAuthorization else {
        return .text("", status: .unauthorized, headers: ["WWW-Authenticate": "Basic"])
      }
      let location = "http://\(address)/v2/new/\(request.target.path.dropFirst(4))"
      return .text("", status: HTTPStatus(308), headers: ["Location": location])
    }
    try await setup.pull(try setup.registry.add("app", layers: []), as: alice)
    #expect(moved.downloads(of: layer).count == 1 && moved.requests.count { $0.target.path == "/token" } == 1)
    #expect(moved.requests.allSatisfy { $0.headers["Authorization"] != alice.basicAuthorization })
    await expectFailure(.denied, "do not follow a redirect") {
      try await setup.pull(try setup.registry.add("private", layers: []), as: alice)
    }
  }

  @Test(arguments: ["/manifests/", "/blobs/", "/token"]) func anOutageIsOutlasted(at part: String) async throws {
    let delays = RegistrySession.retryDelays + RegistrySettings().outageDelays
    #expect(delays.reduce(.zero, +) >= .seconds(50))
    let setup = try Setup()
    let request = try setup.registry.add("app", layers: [layer])
    setup.registry.intercept { [unowned registry = setup.registry] request, _ in
      if request.target.path.contains(part),
        registry.requests.count(where: { $0.target.path.contains(part) }) <= delays.count
      {
        return .text("", status: HTTPStatus(502))
      }
      if request.target.path == "/token" { return .text(#"{"token":"t"}"#) }
      let challenge = #"Bearer realm="http://\#(registry.address)/token""#
      return request.headers["Authorization"] == "Bearer t"
        ? nil : .text("", status: .unauthorized, headers: ["WWW-Authenticate": challenge])
    }
    try await setup.pull(request)
  }

  @Test(arguments: [401, 403, 404]) func aRegistryMayAskForCredentialsOnlyAtItsRoot(else status: Int) async throws {
    let setup = try Setup()
    let request = try setup.registry.add("app", layers: [layer])
    setup.registry.intercept { [unowned registry = setup.registry] request, _ in
      if request.target.path == "/token" {
        let isRight = request.headers["Authorization"] != nil && request.query["scope"] == "repository:app:pull"
        return .text(isRight ? #"{"Token":"t"}"# : #"{"Token":"other"}"#)
      }
      if request.headers["Authorization"] == "Bearer t" { return nil }
      guard request.target.path == "/v2/" else { return .text("", status: HTTPStatus(status)) }
      let challenge = #"Bearer realm="http://\#(registry.address)/token",scope="*""#
      return .text("", status: .unauthorized, headers: ["WWW-Authenticate": challenge])
    }
    try await setup.pull(request, as: alice)
    await expectFailure(status == 404 ? .notFound : .denied, "answered \(status)") { try await setup.pull(request) }
  }

  @Test func anIDNamesAnImageOfTheNodeForThoseWhoMayUseIt() async throws {
    let setup = try Setup()
    setup.registry.requirePassword()
    let image = try await setup.pull(try setup.registry.add("app", layers: [layer]), as: alice)
    let digits = image.id.hex
    func request(_ text: String) throws -> PullRequest {
      // Whatever is taken for a name of Docker Hub would be pulled from there.
      let reference = try ImageReference(parsing: text)
      try #require(reference.id != nil)
      return PullRequest(reference)
    }
    for text in [image.id.description, digits, "sha256:" + digits.prefix(12)] {
      #expect(try await setup.pull(try request(text), as: alice) == image)
      await expectFailure(.notFound, "an id cannot be pulled") { try await setup.pull(try request(text)) }
    }
    await expectFailure(.notFound, "pull \(digest([1])): ") { try await setup.pull(try request(digest([1]))) }
    await expectFailure(.invalid, "an id is") { try ImageReference(parsing: "sha256:xyz") }
    #expect(try ImageReference(parsing: String(digits.prefix(12))).shortID == "sha256:" + digits.prefix(12))
    #expect(try ImageReference(parsing: "cafe").shortID == nil)
  }

  @Test func onlyALoopbackRegistryIsExcusedItsCertificate() throws {
    let (local, remote) = (
      try #require(RegistryHost(parsing: "localhost:5000")), try #require(RegistryHost(parsing: "r.test"))
    )
    let pairs = [(local, local), (local, remote), (remote, local), (remote, remote)]
    #expect(pairs.map(RegistrySettings().skipsVerification) == [true, false, false, false])
  }

  @Test func tokensAreFetchedAndRenewed() async throws {
    let setup = try Setup()
    setup.registry.intercept { [unowned registry = setup.registry] request, _ in
      let issued = registry.requests.count { $0.target.path == "/token" }
      if request.target.path == "/token" {
        let isKnown =
          request.headers["Authorization"] == alice.basicAuthorization
          || String(decoding: request.body, as: UTF8.self).contains("refresh_token=long-lived")
        return isKnown ? .text(#"{"access_token":"t\#(issued)"}"#) : .text("", status: .unauthorized)
      }
      // A token is good for one request.
      let token = "Bearer t\(issued)"
      let uses = registry.requests.count { $0.headers["Authorization"] == token }
      if request.headers["Authorization"] == token, uses == 1 { return nil }
      let challenge = #"Bearer realm="http://\#(registry.address)/token",service="s""#
      return .text("", status: .unauthorized, headers: ["WWW-Authenticate": challenge])
    }
    let request = try setup.registry.add("app", layers: [layer])
    await expectFailure(.denied, "auth block") { try await setup.pull(request) }
    try await setup.pull(request, as: alice)
    try await setup.pull(request, as: RegistryCredentials(identityToken: "long-lived"))
    #expect(setup.registry.requests.first { $0.target.path == "/token" }?.query["scope"] == "repository:app:pull")
  }

  @Test func aTokenIsReplacedBeforeItExpires() async throws {
    let setup = try Setup()
    setup.registry.intercept { [unowned registry = setup.registry] request, _ in
      let issued = registry.requests.count { $0.target.path == "/token" }
      if request.target.path == "/token" { return .text(#"{"token":"t\#(issued)","expires_in":1}"#) }
      guard let token = request.headers["Authorization"] else {
        let challenge = #"Bearer realm="http://\#(registry.address)/token""#
        return .text("", status: .unauthorized, headers: ["WWW-Authenticate": challenge])
      }

      // The manifest takes as long as the first token lasts.
      guard request.target.path.contains("/manifests/") else {
        return token == "Bearer t1" ? .text("", status: .badRequest) : nil
      }
      try? await Task.sleep(for: .seconds(1))
      return nil
    }
    #expect(try await setup.pull(layers: layer).layers.count == 1)
  }

  @Test func aNewVersionWaitsOutARateLimit() async throws {
    let setup = try Setup()
    let request = try setup.registry.add("app", tag: "latest", layers: [layer])
    try await setup.pull(request)
    try setup.registry.add("app", tag: "latest", layers: [layer, tar()])
    let asked = setup.registry.requests.count
    setup.registry.intercept { [unowned registry = setup.registry] _, _ in
      registry.requests.count == asked + 1 ? .text("", status: .tooManyRequests, headers: ["Retry-After": "0"]) : nil
    }
    #expect(try await setup.pull(request).layers.count == 2)
  }

  @Test func softFailureGoesOnWithoutCredentials() async throws {
    var setup = try Setup()
    var request = try setup.registry.add("app", layers: [])
    setup.reopen { $0.authHelper = "that-is-not-installed" }
    await expectFailure(.denied, "docker-credential-that-is-not-installed") { try await setup.pull(request) }
    request.ignoresAuthFailure = true
    try await setup.pull(request)
  }

  @Test func mirrorsAreTriedFirstAndGetNoCredentials() async throws {
    var setup = try Setup()
    let (empty, mirror) = (try FakeRegistry(), try FakeRegistry())
    empty.requirePassword()
    try mirror.add("app", layers: [layer])
    setup.reopen { [key = setup.registry.address] in $0.registries.mirrors[key] = [empty.address, mirror.address] }
    try await setup.pull(try setup.registry.add("app", layers: [layer]), as: alice)
    #expect(setup.registry.requests.isEmpty)
    try await setup.pull(try setup.registry.add("unmirrored", layers: []), as: alice)
    #expect((empty.requests + mirror.requests).allSatisfy { $0.headers["Authorization"] == nil })
  }

  @Test func nothingOfACorruptMirrorsLayerIsKept() async throws {
    var setup = try Setup()
    let mirror = try FakeRegistry()
    let (good, bad) = (tar(.file("good")), tar(.file("evil")))
    try mirror.add("app", layers: [good])
    mirror.intercept { _, content in content == good ? HTTPResponse(bytes: bad) : nil }
    setup.reopen { [key = setup.registry.address] in $0.registries.mirrors[key] = [mirror.address] }
    let image = try await setup.pull(layers: good)
    #expect(try FileDescriptor.open(image.layers[0], .directory).entries().map(\.name) == ["good"])
  }

  @Test func aDigestFindsWhatItsTagPulledAndNothingElse() async throws {
    let setup = try Setup()
    let image = try await setup.pull(layers: layer)
    let manifest = try await HTTPClient().request(.init(url: "http://\(setup.registry.address)/v2/app/manifests/v1"))
      .bytes()
    func request(_ repository: String) throws -> PullRequest {
      PullRequest(try ImageReference(parsing: "\(setup.registry.address)/\(repository)@\(digest(manifest))"))
    }
    setup.registry.intercept { _, _ in HTTPResponse(bytes: manifest + [0x20]) }
    #expect(try await setup.pull(try request("app")) == image)
    await expectFailure(.corrupt, "the manifest") { try await setup.pull(try request("other")) }
  }

  @Test func aSilentRegistryDelaysACachedLatestOnlyBriefly() async throws {
    let setup = try Setup()
    var request = try setup.registry.add("app", tag: "latest", layers: [layer])
    let first = try await setup.pull(request)
    request.fallbackDigest = await setup.store.digest(of: first, taggedAs: request.reference)
    let isOver = Locked(false)
    defer { isOver.withLock { $0 = true } }
    setup.registry.intercept { _, _ in
      try? await until("the pull has ended") { isOver.withLock { $0 } }
      return nil
    }
    let began = ContinuousClock.now
    #expect(try await setup.pull(request) == first)
    #expect(ContinuousClock.now - began < .seconds(25))
  }

  @Test func aRefusedNewVersionLeavesTheImageToTheOldOne() async throws {
    let setup = try Setup()
    var request = try setup.registry.add("app", tag: "prod", layers: [layer])
    request.policy = .refresh
    let first = try await setup.pull(request)
    let digest = try #require(await setup.store.digest(of: first, taggedAs: request.reference))

    setup.registry.intercept { _, _ in .text("", status: .unauthorized) }
    await expectFailure(.denied) { try await setup.pull(request) }
    let restarted = try await setup.store.pull(request, at: digest, holder: "old") { _ in }
    #expect(restarted.id == first.id)
  }

  @Test func anAnswerIsReusedUpToItsGeneration() async throws {
    let setup = try Setup()
    var request = try setup.registry.add("app", tag: "prod", layers: [layer])
    request.policy = .refresh
    request.reusesAnswer = true
    request.generation = 7
    let first = try await setup.pull(request)

    try setup.registry.add("app", tag: "prod", layers: [layer, tar()])
    let asked = setup.registry.requests.count
    for generation: UInt64 in [7, 6] {
      request.generation = generation
      #expect(try await setup.pull(request).id == first.id)
    }
    #expect(setup.registry.requests.count == asked)

    request.generation = 8
    #expect(try await setup.pull(request).layers.count == 2)
  }

  @Test func theCacheIsUsedAsThePolicySays() async throws {
    let setup = try Setup()
    var request = try setup.registry.add("app", tag: "latest", layers: [layer])
    let first = try await setup.pull(request)
    let firstDigest = await setup.store.digest(of: first, taggedAs: request.reference)
    try setup.registry.add("app", tag: "latest", layers: [layer, tar()])
    request.policy = .ifMissing
    let asked = setup.registry.requests.count
    #expect(try await setup.pull(request) == first && setup.registry.requests.count == asked)
    request.policy = .refresh
    let second = try await setup.pull(request)
    #expect(second.layers.count == 2 && setup.registry.downloads(of: layer).count == 1)
    setup.registry.intercept { _, _ in .text("", status: .tooManyRequests, headers: ["Retry-After": "7200"]) }
    await expectFailure(.temporary) { try await setup.pull(request) }
    // The image that the job version has run serves, not the newest under the tag.
    request.fallbackDigest = firstDigest
    #expect(try await setup.pull(request).id == first.id)
    request.policy = .always
    await expectFailure(.temporary) { try await setup.pull(request) }
    setup.registry.intercept(nil)
    let missing = PullRequest(try ImageReference(parsing: "\(setup.registry.address)/app:missing"))
    await expectFailure(.notFound, "404 (unknown)") { try await setup.pull(missing) }
  }
}
