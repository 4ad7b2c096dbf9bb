internal import Async
internal import Codec
internal import Linux
internal import Model
internal import ServerConnection
package import Transport
package import Workload

/// Brings an allocation's data from the node of the one that it replaces.
struct AllocationDataTransfer: Sendable {
  let servers: ServerLink

  /// Attempts while servers come and go.
  private static let attempts = 5

  /// Waits until the allocation before has ended and puts what it left into `directory`.
  /// - Parameter limit: bytes of all files: the new allocation's own disk holds no more.
  /// - Returns: the bytes of all files.
  /// - Throws: why there is nothing to be had; then nothing of it is left in the directory.
  func fetch(
    _ previous: Identifier, for allocation: Identifier, into directory: AllocationDirectory, tasks: [String],
    limit: Int64
  ) async throws(ClientError) -> Int64 {
    var attempt = 0
    while true {
      attempt += 1
      do {
        return try await fetchOnce(previous, for: allocation, into: directory, tasks: tasks, limit: limit)
      } catch {
        let problem = error as? ClientError ?? ClientError(.system, "\((error as? RPCError)?.message ?? "\(error)")")
        do throws(SystemError) {
          try await BlockingPool.node.run { () throws(SystemError) in try directory.clearData(tasks: tasks) }
        } catch {
          throw ClientError(.system, "\(problem.message); and what came of it can't be removed: \(error)")
        }
        guard (error as? RPCError)?.code == .unavailable, attempt < Self.attempts, !Task.isCancelled else {
          throw problem
        }
        // Until a server is there again, `connection` waits.
      }
    }
  }

  private func fetchOnce(
    _ previous: Identifier, for allocation: Identifier, into directory: AllocationDirectory, tasks: [String],
    limit: Int64
  ) async throws -> Int64 {
    let connection = try await servers.connection(timeout: .seconds(30))
    var request = AllocationDataRequest()
    (request.nodeID, request.secretID) = servers.credentials
    request.allocation = allocation
    request.previous = previous
    let stream = try await connection.openStream(method: ClientRPC.allocationData, body: Binary.encode(request))
    do {
      var writer = try await BlockingPool.node.run { () throws(SystemError) in
        try DataArchiveWriter(directory, tasks: tasks)
      }
      while let bytes = try await stream.read() {
        writer = try await BlockingPool.node.run { [writer] () throws(ClientError) in
          var writer = writer
          try writer.add(bytes)
          return writer
        }
        guard writer.bytes <= limit else {
          throw ClientError(
            .invalid,
            "allocation \(previous) left more than the \(limit >> 20) MiB that ephemeral_disk allows: raise its size")
        }
      }
      guard writer.isComplete else { throw RPCError(.unavailable, "the data of allocation \(previous) was cut off") }
      // It cannot be fetched again once a task has started.
      try await BlockingPool.shared.run { () throws(SystemError) in
        try FileDescriptor.open(directory.path, .directory).synchronizeFileSystem()
      }
      return writer.bytes
    } catch {
      stream.cancel()
      throw error
    }
  }
}

/// Sends what an ended allocation left.
package enum AllocationDataSender {
  package static func send(
    _ directory: AllocationDirectory, tasks: [String], to stream: RPCStream
  ) async throws {
    do {
      var reader = try await BlockingPool.node.run { () throws(SystemError) in
        try DataArchiveReader(directory, tasks: tasks)
      }
      while true {
        let (after, piece) = try await BlockingPool.node.run { [reader] () throws(SystemError) in
          var reader = reader
          let piece = try reader.next()
          return (reader, piece)
        }
        reader = after
        guard let piece else { return }
        try await stream.write(piece)
      }
    } catch let error as SystemError {
      throw RPCError(.internal, "the data of the allocation before can't be read: \(error)")
    }
  }
}
