import Codec
import Model
import State
import TestJobfiles

@testable import Server

extension TestServer {
  /// Registers the job of a file, and waits until everything that follows is done.
  func register(_ file: Jobfile) async throws {
    var request = JobRegisterRequest()
    request.job = try file.parsed()
    _ = try await server.jobs.register(request, namespace: "default")
    try await settle()
  }

  func job(_ id: String) -> StoredJob? { reader.job(JobKey("default", id)) }

  /// Lets time pass for nodes that are well.
  func pass(_ seconds: Int64, _ nodes: [FakeNode]) async throws {
    var left = seconds
    while left > 0 {
      for node in nodes { try await node.beat() }
      try await pass(.seconds(min(left, 10)))
      left -= 10
    }
  }
}
