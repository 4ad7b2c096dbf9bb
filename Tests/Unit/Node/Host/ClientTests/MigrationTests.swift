import Artifact
import CNI
import Codec
import Glibc
import Lifecycle
import Linux
import Netlink
import Storage
import TestKit
import Testing
import Workload

@testable import Client

@Suite(.timeLimit(.minutes(10))) struct MigrationTests {
  private struct TaskStateOfTheFirstRelease: Record {
    var attempt: Int = 3
    var hasArtifacts: Bool = false

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(2, "Attempt", &attempt)
      v.field(8, "HasArtifacts", &hasArtifacts)
    }
  }

  @Test(arguments: [true, false]) func downloadedArtifactsAreNotDownloadedAgain(isDownloaded: Bool) async throws {
    let folder = try TemporaryFolder()
    let store = try ClientStore(owning: try ClientDatabase(opening: folder.path + "/state.db"))
    let old = TaskStateOfTheFirstRelease(hasArtifacts: isDownloaded)
    try await store.put(.taskLocalState, key: "a/t", Binary.encode(old))

    for _ in 0..<2 {
      try await Migration.moveArtifactFlags(in: store)

      let bytes = try #require(try await store.value(.taskLocalState, key: "a/t"))
      let state = try Binary.decode(TaskLocalState.self, from: bytes)
      let ofHook = try state.hookStates[ArtifactHook(limits: ArtifactLimits()).name].map {
        try Binary.decode(ArtifactState.self, from: $0.bytes)
      }
      #expect(state.attempt == 3 && (ofHook?.isDownloaded ?? false) == isDownloaded)
      #expect(try !Binary.decode(TaskStateOfTheFirstRelease.self, from: bytes).hasArtifacts)
    }
    await store.close()
    withExtendedLifetime(folder) {}
  }

  @Test(arguments: [0o711, 0o755] as [UInt32], [true, false])
  func onlyAVolumeDirectoryThatSeraiHasOpenedIsClosed(mode: UInt32, hasVolume: Bool) throws {
    let folder = try TemporaryFolder()
    let directory = folder.path + "/volumes"
    try Files.makeDirectories(directory + "/other")
    if hasVolume { try Files.makeDirectories("\(directory)/\(Identifier(high: 3, low: 4))") }
    try FileDescriptor.open(directory, [.readOnly, .directory]).setPermissions(mode)

    try Migration.closeVolumeDirectory(directory)
    #expect(try FileStatus.of(directory).permissions == (mode == 0o711 && hasVolume ? 0o700 : mode))
    withExtendedLifetime(folder) {}
  }

  @Test(.enabled(if: geteuid() == 0, "makes network namespaces: needs root"))
  func plainLabelsOfThisAgentBecomeDigests() throws {
    let folder = try TemporaryFolder()
    var settings = NetworkSettings(stateDirectory: folder.path)
    settings.namespaceDirectory = folder.path + "/netns"
    let owner = NetworkManager(settings: settings).owner

    let host = try NetworkNamespace.create()
    let labels = ["web": "\(owner.name):web", "foreign": "serai:0123456789abcdef:foreign"]
    defer {
      for id in labels.keys { try? NetworkNamespace.remove(at: "\(settings.namespaceDirectory)/\(id)") }
      umount2(settings.namespaceDirectory, Int32(MNT_DETACH))
      withExtendedLifetime(folder) {}
    }
    for (id, label) in labels {
      let namespace = try NetworkNamespace.create(label: label)
      try namespace.persist(at: "\(settings.namespaceDirectory)/\(id)")
      let socket = try host.routeSocket()
      try #require(try socket.addVeth(named: id, peer: "eth0", peerMAC: nil, in: namespace, mtu: nil))
      try socket.setLink(try #require(try socket.link(named: id)).index, alias: label)
    }

    for _ in 0..<2 {
      try host.run { try PlainNetworkLabels.replace(settings) }

      for (id, label) in ["web": owner.label("web"), "foreign": labels["foreign"]] {
        #expect(try NetworkNamespace(path: "\(settings.namespaceDirectory)/\(id)").label == label)
        #expect(try host.routeSocket().link(named: id)?.alias == label)
      }
    }
  }
}
