import Codec
import HTTP
import Log
import Model
import Testing

@testable import API

@Suite(.timeLimit(.minutes(10))) struct MonitorTests {
  @Test(arguments: [true, false]) func whatTheAgentLogsIsReadAlong(_ isPlain: Bool) async throws {
    let test = try await TestAPI()
    let logger = Logger.silent
    let api = API(context: APIContext(server: test.server, client: nil, agent: TestInformation(), logger: logger))
    let target = try HTTPTarget(parsing: "/v1/agent/monitor?log_level=debug&server_id=leader&plain=\(isPlain)")
    let response = await api.respond(to: HTTPRequest(method: .get, target: target, headers: [:], body: []))
    guard case .stream(let produce) = response.body else {
      Issue.record("\(response)")
      return
    }
    let (pieces, sink) = AsyncStream.makeStream(of: [UInt8].self)
    let streaming = Task { try await produce(HTTPBodyWriter(forwardingTo: { sink.yield($0) })) }
    logger.debug("seen")
    var text = ""
    for await piece in pieces where piece.count > 2 {
      text += String(
        decoding: isPlain ? piece : try JSON.decode(StreamFrame.self, from: piece).data.bytes, as: UTF8.self)
      if text.hasSuffix("seen\n") { break }
    }
    #expect(text.contains("request complete") && text.contains("/v1/agent/monitor"))
    streaming.cancel()
    _ = try? await streaming.value
    #expect(try await test.get("/v1/agent/monitor?log_level=loud").status == 400)
    #expect(try await test.get("/v1/agent/monitor?server_id=nobody").status == 404)
    try await test.remove()
  }
}
