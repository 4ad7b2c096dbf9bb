import HTTP
import Linux
import State
import TestKit
import Testing

@testable import Server

@Suite(.timeLimit(.minutes(10))) struct BootstrapResetTests {
  private func withAPI(_ body: (TestAPI, _ resetPath: String) async throws -> Void) async throws {
    let folder = try TemporaryFolder()
    defer { withExtendedLifetime(folder) {} }
    let path = "\(folder.path)/acl-bootstrap-reset"
    let api = try await TestAPI {
      $0.acl.isEnabled = true
      $0.acl.bootstrapResetPath = path
    }

    do { try await body(api, path) } catch { Issue.record(error) }
    try await api.remove()
  }

  @Test func aRestoreDoesNotAllowAnotherBootstrap() async throws {
    try await withAPI { api, path in
      try #require(try await api.ask(.put, "/v1/acl/bootstrap", vouch: .operator).status == 200)
      let index = api.server.reader.aclBootstrapIndex
      let saved = try await api.server.snapshots.saveSnapshot(passphrase: nil)
      var snapshot: [UInt8] = []
      try await saved.read { snapshot += $0 }

      try Files.replace(path, with: Array("\(index)\n".utf8))
      #expect(try await api.ask(.put, "/v1/acl/bootstrap", vouch: .operator).status == 200)

      _ = try await api.server.snapshots.restoreSnapshot(snapshot, passphrase: nil)
      try #require(api.server.reader.aclBootstrapIndex == index)
      #expect(try await api.ask(.put, "/v1/acl/bootstrap", vouch: .operator).text.contains("already done"))
    }
  }

  @Test func aFileThatWasNeverUsedExpires() async throws {
    try await withAPI { api, path in
      try Files.replace(path, with: Array("8\n".utf8))
      let written = try FileStatus.of(path).modifiedNanoseconds
      let reset = BootstrapReset(path: path, logger: api.server.logger)

      #expect(reset.index(at: written + BootstrapReset.lifetimeNanoseconds - 1) == 8)
      #expect(reset.index(at: written + BootstrapReset.lifetimeNanoseconds) == 0)
      #expect(!Files.exists(path))
    }
  }
}
