// The libFuzzer target of a connection's protocol: `make fuzz NAME=transport`. The first byte says which side this is, whether the
// peer's preface was in order, and in what pieces the other bytes arrive. Whatever the peer asks for is answered.

@testable import Transport

private let peer = RPCPeer(role: .server, region: "global", name: "peer")

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  guard size > 1 else { return 0 }
  var core = ConnectionCore(
    side: data[0] & 1 == 0 ? .acceptor : .initiator, ourselves: peer, limits: RPCLimits(), now: 0)
  var events: [ConnectionCore.Event] = []
  var output: [UInt8] = []
  if data[0] & 2 == 0 {
    var other = ConnectionCore(side: .initiator, ourselves: peer, limits: RPCLimits(), now: 0)
    other.produce(into: &output, limit: 1 << 20, events: &events)
    core.receive(output.span, now: 0, events: &events)
    // So that there is something for the peer to answer.
    _ = try? core.open(.call, method: "call", body: [1], deadline: 5_000_000_000, now: 0)
    _ = try? core.open(.stream, method: "stream", body: [], deadline: .max, now: 0)
  }
  let bytes = Array(UnsafeBufferPointer(start: data + 1, count: size - 1))
  let step = 1 + Int(data[0] >> 2)
  var closings = 0
  for offset in stride(from: 0, to: bytes.count, by: step) {
    let now = UInt64(offset) * 10_000_000
    core.receive(bytes.span.extracting(offset..<min(offset + step, bytes.count)), now: now, events: &events)
    core.tick(now: now, events: &events)
    for event in events {
      switch event {
      case .call(let stream, _, let body): core.send(stream, body, end: true)
      case .opened(let stream, _, let body, _): core.send(stream, body, end: false)
      case .data(let stream, let bytes): core.consumed(stream, bytes.count)
      case .ended(let stream): core.send(stream, [], end: true)
      case .closed: closings += 1
      case .established, .answer, .writable, .reset: break
      }
    }
    (events, output) = ([], [])
    core.produce(into: &output, limit: 1 << 20, events: &events)
  }
  precondition(closings <= 1, "a connection ends once")
  return 0
}
