internal import Codec
internal import Linux
internal import Model
internal import ServerConnection
internal import Transfer
package import Transport
package import Workload

/// Brings an allocation's data from the node of the one that it replaces.
struct AllocationDataTransfer: Sendable {
  let servers: ServerLink

  /// Waits until the allocation before has ended, and makes one attempt at an exact and durable copy of what it left. After a
  /// failure, what has arrived stays in `directory` for the next call.
  /// - Parameter limit: bytes of all files, without their holes: the new allocation's own disk holds no more.
  /// - Returns: the bytes of all files.
  /// - Throws: `.notFound` if the source no longer has the data, `.invalid` if repeating cannot help, and another kind if it can.
  func fetch(
    _ previous: Identifier, for allocation: Identifier, into directory: AllocationDirectory, tasks: [String],
    limit: Int64
  ) async throws(ClientError) -> Int64 {
    try await transferring {
      var request: AllocationDataRequest = .init()
      (request.nodeID, request.secretID) = servers.credentials
      request.allocation = allocation
      request.previous = previous
      // A sender of the release before this one still asks.
      request.isTwoWay = true

      let connection: RPCConnection = try await servers.connection(timeout: .seconds(30))
      let stream: RPCStream = try await connection.openStream(
        method: ClientRPC.allocationData, body: Binary.encode(request))
      defer { stream.cancel() }

      try directory.ensure()
      try directory.disk.openReserve()
      let tree: FileTree = try .init(allocation: directory.path, tasks: tasks)
      let bytes = try await TreeReceiver.receive(tree, over: stream, limit: limit).storedBytes

      // This closes the reserve.
      try directory.ensure()
      return bytes
    }
  }
}

/// Sends what an ended allocation left.
package enum AllocationDataSender {
  package static func send(
    _ directory: AllocationDirectory, tasks: [String], to stream: RPCStream
  ) async throws {
    try await TreeSender.send(over: stream) {
      guard Files.exists(directory.path) else { throw ClientError(.notFound, "its directory has been removed") }
      return try FileTree(allocation: directory.path, tasks: tasks)
    }
  }
}
