/// How a call that a direct handler has taken is answered: exactly once, from any thread.
///
/// A handler that answers many calls at a time, such as the thread that commits what many clients asked for, queues all
/// answers and then has each connection send: one system call for each connection instead of one for each answer.
public struct RPCReply: Sendable {
  let connection: RPCConnection
  let id: UInt64

  /// Queues the answer. Nothing comes of it when the caller has given up in the meantime.
  /// - Returns: the connection, when it has to be told with `sendQueued` that there is something to send; nil when
  ///   somebody else was told so before and has not done it yet.
  public func queue(_ result: Result<[UInt8], RPCError>) -> RPCConnection? {
    connection.queue(id, result) ? connection : nil
  }

  /// Has the endpoint's ordinary handler answer after all.
  public func hand(_ request: RPCRequest) { connection.serve(id, request) }
}
