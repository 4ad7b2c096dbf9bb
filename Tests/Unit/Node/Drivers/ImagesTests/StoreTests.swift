import Glibc
import HTTP
import Linux
import Synchronization
import TestKit
import Testing

@testable import Images

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(2))) struct ImageStoreTests {
  private let layer: [UInt8] = largeLayer()

  private final class Gate: Sendable {
    let isOpen: Mutex<Bool> = Mutex(false)
    let reports: Mutex<Int> = Mutex(0)
  }

  /// Sends the first half of every large blob at once, and the rest when the gate opens.
  private func hold(_ registry: FakeRegistry) -> Gate {
    let gate = Gate()
    registry.intercept { _, content in
      guard let content, content.count > 100_000 else { return nil }
      return HTTPResponse(
        body: .stream { writer in
          try await writer.write(content[..<(content.count / 2)])
          try await until(within: 120) { gate.isOpen.withLock { $0 } }
          try await writer.write(content[(content.count / 2)...])
        })
    }
    return gate
  }

  @Test func concurrentTasksShareOnePullOfParallelLayers() async throws {
    let setup = try Setup()
    let second = largeLayer("second")
    let requests = try ["app", "other"].map { try setup.registry.add($0, layers: [layer, second]) }
    let gate = hold(setup.registry)
    func start(_ number: Int) -> Task<Image, any Error> {
      Task {
        try await setup.store.pull(requests[number / 10], holder: "\(number)") { _ in gate.reports.withLock { $0 += 1 }
        }
      }
    }
    let first = (0..<10).map(start)
    try await until(within: 120) { gate.reports.withLock { $0 } == 10 }
    try await until(within: 120) { [layer, second].allSatisfy { !setup.registry.downloads(of: $0).isEmpty } }
    let other = start(10)
    // The pull outlives the task that started it.
    first[0].cancel()
    await expectFailure(.cancelled) { try await first[0].value }
    gate.isOpen.withLock { $0 = true }
    for task in first.dropFirst() + [other] { #expect(try await task.value.layers.count == 2) }
    #expect([layer, second].map { setup.registry.downloads(of: $0).count } == [1, 1])
    #expect(try await setup.store.holders().count == 10)
  }

  @Test func aPullThatTimesOutLeavesNoImage() async throws {
    let setup = try Setup()
    var request = try setup.registry.add("app", layers: [layer, tar(.file("waits/for/the/lower/layer"))])
    let gate = hold(setup.registry)
    request.timeout = .milliseconds(300)
    await expectFailure(.timedOut, "image_pull_timeout") { try await setup.pull(request) }
    try await until(within: 120) { try setup.folder.names(in: "store/tmp").isEmpty }
    #expect(try await setup.store.list() == [] && setup.folder.names(in: "store/layers") == [])
    gate.isOpen.withLock { $0 = true }
    request.timeout = .seconds(100)
    try await setup.pull(request)
  }

  @Test func aCachedPrivateImageIsOnlyForThoseWhoCouldPullIt() async throws {
    var setup = try Setup()
    var request = try setup.registry.add("app", layers: [layer])
    setup.registry.requirePassword()
    let image = try await setup.pull(request, as: alice)
    setup.reopen()
    await expectFailure(.denied) { try await setup.pull(request) }
    await expectFailure(.denied) { try await setup.pull(request, as: .init(username: "alice", password: "guess")) }
    let asked = setup.registry.requests.count
    #expect(try await setup.pull(request, as: alice) == image && setup.registry.requests.count == asked)

    // Another registry that only knows the layer's digests does not get its content.
    let thief = try FakeRegistry()
    let stolen = try thief.add("app", layers: [layer])
    thief.intercept { [layer] _, content in content == layer ? HTTPResponse(bytes: layer.map { _ in 0 }) : nil }
    await expectFailure(.corrupt) { try await setup.pull(stolen) }
    try await setup.pull(try setup.registry.add("sibling", layers: [layer]), as: alice)
    #expect(setup.registry.downloads(of: layer).count == 1)

    // A refusal ends the access to the cached image.
    setup.registry.intercept { _, _ in .text("", status: .forbidden) }
    for policy in [PullRequest.Policy.always, .ifMissing] {
      request.policy = policy
      await expectFailure(.denied) { try await setup.pull(request, as: alice) }
    }
  }

  @Test func theNodesCredentialsServeAllJobsWhileItHasThem() async throws {
    var setup = try Setup()
    let request = try setup.registry.add("app", layers: [])
    setup.registry.requirePassword()
    let path = setup.folder.path + "/config.json"
    let text = #"{"auths":{"\#(setup.registry.address)":{"auth":"YWxpY2U6c2VjcmV0"}}}"#
    try Files.replace(path, with: Array(text.utf8))
    setup.reopen { $0.authConfigFile = path }
    try await setup.pull(request)
    let asked = setup.registry.requests.count
    try await setup.pull(request)
    #expect(setup.registry.requests.count == asked)
    try Files.replace(path, with: Array("{}".utf8))
    await expectFailure(.denied) { try await setup.pull(request) }
  }

  @Test func garbageCollectionSparesWhatIsHeldSharedOrYoung() async throws {
    var setup = try Setup()
    setup.reopen { $0.diskUsageThreshold = 100 }
    let held = try await setup.pull(try setup.registry.add("held", layers: [layer]), holder: "a")
    let freed = try await setup.pull(try setup.registry.add("freed", layers: [layer, tar(.file("x"))]), holder: "b")
    let kept = try await setup.pull(try setup.registry.add("kept", layers: []), holder: nil)
    await setup.store.release(holder: "b")
    #expect(try await setup.store.collectGarbage().images == [])
    setup.reopen { ($0.unusedImageAge, $0.removesUnusedImages) = (.zero, false) }
    #expect(try await setup.store.collectGarbage().images == [])
    setup.reopen { $0.removesUnusedImages = true }
    #expect(try await setup.store.collectGarbage().images.map(\.id) == [freed.id.description])
    #expect(freed.layers.map(Files.exists) == [true, false])
    setup.reopen { ($0.unusedImageAge, $0.diskUsageThreshold) = (.seconds(3600), 0) }
    #expect(try await setup.store.collectGarbage().images.map(\.id) == [kept.id.description])
    #expect(try await setup.store.prune().images == [])
    #expect(await setup.store.image(heldBy: "a") == held)
    await setup.store.release(holder: "a")
    #expect(try await setup.store.prune().bytes >= 1 << 20)
    try await until(within: 120) {
      try ["layers", "images", "leases", "tmp"].allSatisfy { try setup.folder.names(in: "store/\($0)").isEmpty }
    }
  }

  @Test func garbageCollectionSparesAnImageUntilItsPullEnds() throws {
    let setup = try Setup()
    let catalog = try Catalog(directory: setup.folder.path + "/other")
    let document = try ConfigurationDocument(parsing: Array(#"{"rootfs": {"diff_ids": []}}"#.utf8))
    let pull = try catalog.beginPull()
    try catalog.addImage(document, layers: [], for: pull)
    #expect(try catalog.prune(includingLoaded: true).images == [])
    catalog.endPull(pull)
    #expect(try catalog.prune(includingLoaded: true).images.map(\.id) == [document.id.description])
  }

  @Test func whatACrashLeftIsRemovedAndPulledAgain() async throws {
    var setup = try Setup()
    let requests = try ["synced", "unsynced", "torn"].map { try setup.registry.add($0, layers: [tar(.file($0))]) }
    var images: [Image] = []
    for request in requests { images.append(try await setup.pull(request, holder: request.reference.repository)) }
    let folders = images.map { Files.parent(of: $0.layers[0]) }
    try await until(within: 120) { folders.allSatisfy { Files.exists($0 + "/synced") } }
    // The host has restarted, before the second layer reached the disk.
    for folder in folders { try Files.replace(folder + "/layer.json", with: Array(#"{"BootID":"earlier"}"#.utf8)) }
    try Files.remove(folders[1] + "/synced")
    try Files.replace("\(setup.folder.path)/store/images/\(images[2].id.hex).json", with: [])
    try Files.makeDirectories(setup.folder.path + "/store/tmp/1/1/fs/half")
    setup.reopen()
    #expect(try await setup.store.list().map(\.holders) == [["synced"]])
    #expect(try setup.folder.names(in: "store/tmp") == [] && !Files.exists(folders[1]))
    for (request, image) in zip(requests, images) { #expect(try await setup.pull(request) == image) }
  }
}
