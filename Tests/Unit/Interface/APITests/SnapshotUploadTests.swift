import Codec
import HTTP
import State
import Testing

@testable import API
@testable import Server

@Suite(.timeLimit(.minutes(10))) struct SnapshotUploadTests {
  @Test func aSnapshotIsRestoredFromItsPiecesInOrder() async throws {
    let test = try await TestAPI()
    try await test.register("kept")
    var file: [UInt8] = []
    try await test.server.snapshots.saveSnapshot().read { file += $0 }
    try await test.register("lost")

    func send(_ range: Range<Int>, of upload: Identifier) async throws -> Int {
      let query = "upload=\(upload)&offset=\(range.lowerBound)&more=\(range.upperBound < file.count)"
      let target = try HTTPTarget(parsing: "/v1/operator/snapshot?" + query)
      return await test.api.respond(to: HTTPRequest(method: .put, target: target, body: Array(file[range]))).status
        .rawValue
    }
    let replaced = Identifier.random()
    let upload = Identifier.random()

    #expect(try await send(0..<100, of: replaced) == 200)
    #expect(try await send(0..<100, of: upload) == 200)
    #expect(try await send(100..<200, of: replaced) == 409)
    #expect(try await send(200..<file.count, of: upload) == 409)
    #expect(try await send(100..<200, of: upload) == 200)
    #expect(test.server.reader.jobs.count == 2)

    #expect(try await send(200..<file.count, of: upload) == 200)
    #expect(test.server.reader.jobs.map(\.key.id) == ["kept"])
    #expect(try await send(200..<file.count, of: upload) == 409)
    try await test.remove()
  }
}
