import HTTP
import Testing

@Suite struct SnapshotRestoreTests {
  private static let piece: Int = 4 << 20

  /// Two whole pieces and three bytes, each part with a value of its own.
  private let file: [UInt8] = [UInt8](repeating: 1, count: piece) + [UInt8](repeating: 2, count: piece) + [3, 3, 3]

  private func restore(_ file: [UInt8], _ answers: [FakeAgent.Answer]) async throws -> (
    status: Int32, sent: [HTTPRequest]
  ) {
    let (outcome, agent) = try await FakeAgent.serving(["PUT /v1/operator/snapshot": answers]) { address in
      await runTool(
        ["operator", "snapshot", "restore", "-force", "saved"], environment: ["NOMAD_ADDR": address],
        offline: ModelOnlyTools(snapshot: file))
    }
    return (outcome.status, agent.requests.filter { $0.method == .put })
  }

  @Test func aLargeFileGoesInPiecesOfOneUpload() async throws {
    let (status, sent) = try await restore(file, [""])
    #expect(status == 0)
    #expect(sent.map { $0.query["offset"] } == ["0", "\(Self.piece)", "\(2 * Self.piece)"])
    #expect(sent.map { $0.query["more"] } == ["true", "true", nil])
    #expect(Set(sent.compactMap { $0.query["upload"] }).count == 1)
    #expect(sent.last?.query["force"] == "true")

    let isWhole: Bool = sent.flatMap(\.body) == file
    #expect(isWhole)
  }

  @Test func aFileOfOnePieceGoesWhole() async throws {
    let (status, sent) = try await restore(Array(file.prefix(Self.piece)), [""])
    #expect(status == 0)
    #expect(sent.map(\.body.count) == [Self.piece])
    #expect(sent.map { $0.query["upload"] } == [nil])
  }

  @Test func aServerThatRefusesTheFirstPieceGetsTheWholeFile() async throws {
    let (status, sent) = try await restore(file, [.init("damaged", status: .badRequest), ""])
    #expect(status == 0)
    #expect(sent.map(\.body.count) == [Self.piece, file.count])
    #expect(sent.last?.query["upload"] == nil)
  }

  @Test func anInterruptedUploadFails() async throws {
    let (status, sent) = try await restore(file, ["", .init("interrupted", status: .conflict)])
    #expect(status == 1)
    #expect(sent.count == 2)
  }
}
