import Async
import HTTP
import TestKit

/// An HTTP server outside the cluster. It counts the paths that tasks ask for, and answers only while it is not holding.
struct Witness {
  let address: String
  let heard = Locked<[String: Int]>([:])
  let isHolding = Locked(true)

  init(_ scratch: Scratch) throws {
    let server = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) {
      [heard, isHolding] request in
      heard.withLock { $0[request.target.path, default: 0] += 1 }
      _ = await waitUntil(within: .seconds(300), every: .milliseconds(5)) { !isHolding.withLock { $0 } }
      return .text("")
    }
    guard case .tcp(_, let port)? = try server.start().first else { throw Failure("the witness has no port") }
    address = "http://127.0.0.1:\(port)"
    scratch.atEnd { [isHolding] in
      isHolding.withLock { $0 = false }
      await server.stop()
    }
  }

  func count(_ step: String, of job: String) -> Int { heard.withLock { $0["/\(step)/\(job)"] ?? 0 } }
}
