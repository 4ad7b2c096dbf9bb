import Codec
import Glibc
import HTTP
import Testing

/// Asks a service five times a second, each time on a new connection and without a retry.
struct ServiceTraffic {
  private let url: String
  private let curl: (pid: Int32, log: String)

  init(_ url: String, from place: NetworkHost.Place, _ host: NetworkHost) throws {
    self.url = url
    curl = try host.launch(
      [
        "curl", "-s", "--rate", "5/s", "--max-time", "20", "-H", "Connection: close", "-o", "/dev/null", "-w",
        "%{stderr}%{http_code} %{errormsg}\n", url + "?[1-1000000]",
      ], on: place)
  }

  private var results: [Substring] { HostProcess.text(curl.log).split(separator: "\n").dropLast() }

  /// Waits for further requests, so that none from before is still open, and checks all so far.
  func expectNoFailure(_ when: String) async throws {
    let count = results.count
    try await until("\(url) is asked again") { results.count > count + 1 }
    let failures = results.filter { !$0.hasPrefix("200") }
    #expect(failures.isEmpty, "\(url), \(when): \(failures.count) of \(results.count) failed")
  }

  func stop() { kill(curl.pid, SIGKILL) }
}

/// Writes variables and reads each back from another server. Like a load balancer, it passes a request that a server does not
/// answer with success to the next one, and tries each at most once.
struct APITraffic {
  private let task: Task<Int, any Error>

  init(_ group: ServerGroup) {
    let task = Task {
      var count = 0
      while !Task.isCancelled {
        let (path, value) = ("/v1/var/traffic/\(count)", "\(count)")
        do {
          _ = try await Self.send(.put, path, #"{"Items": {"value": "\#(value)"}}"#, to: group, first: count)
          let read = try await Self.send(.get, path, nil, to: group, first: count + 1)
          #expect(read["Items"]?["value"]?.stringValue == value)
          count += 1
          try await Task.sleep(for: .milliseconds(100))
        } catch _ where Task.isCancelled {}
      }
      return count
    }
    self.task = task
    group.servers[0].scratch.atEnd {
      task.cancel()
      _ = await task.result
    }
  }

  private static func send(
    _ method: HTTPMethod, _ path: String, _ body: String?, to group: ServerGroup, first: Int
  ) async throws -> JSONValue {
    var failures: [String] = []
    for number in first..<first + group.servers.count {
      let server = group.servers[number % group.servers.count]
      do {
        let answer = try await server.request(method, path, body: body)
        if answer.status == .ok { return try answer.json }
        failures.append("\(server.label): \(answer)")
        // A balancer takes a refusal for the answer.
        if answer.status.rawValue < 500 { break }
      } catch {
        failures.append("\(server.label): \(error)")
      }
    }
    throw Failure("\(method) \(path) failed: \(failures)")
  }

  /// Throws if a request has failed.
  /// - Returns: the paths of the variables that were written.
  func stop() async throws -> Set<String> {
    task.cancel()
    return Set((0..<(try await task.value)).map { "traffic/\($0)" })
  }
}
