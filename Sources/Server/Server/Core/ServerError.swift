internal import State

/// Why a request to a server failed.
public struct ServerError: Error, Sendable, CustomStringConvertible {
  /// What the requester can do about it; the HTTP status follows from it.
  public enum Kind: Sendable {
    /// The request makes no sense as it is.
    case invalid
    case notFound
    case permissionDenied
    /// The record has changed meanwhile, or is in a state that does not allow this.
    case conflict
    /// This server does not lead, and nothing has happened: another one, or this one later, may do it.
    case notLeader
    /// It may or may not have happened.
    case uncertain
    /// The server can't do it now.
    case unavailable
    case `internal`
  }

  /// What the requester can do about it.
  public let kind: Kind
  /// What failed, on which object, and what to do.
  public let message: String

  /// An error of one kind.
  public init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  /// The message alone: the kind shows as the HTTP status.
  public var description: String { message }
}

extension ServerError {
  /// A change that does not fit into a log entry.
  static func tooLarge(bytes: Int, limit: Int) -> ServerError {
    ServerError(.invalid, "the change needs \(bytes) bytes in the log, but the limit is \(limit): make it smaller")
  }

  /// The requester's view of what the state refused.
  init(_ error: StateError) {
    switch error {
    case .noSuchNode, .noSuchJob, .noSuchJobVersion, .noSuchEvaluation, .noSuchAllocation, .noSuchDeployment,
      .noSuchNamespace, .noSuchNodePool, .noSuchTag, .noSuchGroup:
      self.init(.notFound, error.description)
    case .noSuchVolume: self.init(.notFound, error.description)
    case .volumeInUse: self.init(.conflict, error.description)
    case .wrongNodeSecret: self.init(.permissionDenied, error.description)
    case .indexMismatch, .duplicateAllocation, .namespaceInUse, .namespaceHasVariables, .nodePoolHasNodes,
      .nodePoolHasJobs, .deploymentEnded, .nothingToPromote,
      .canariesNotHealthy, .tagInUse, .jobExists, .variableLocked:
      self.init(.conflict, error.description)
    case .builtIn, .malformed, .notLaunchable: self.init(.invalid, error.description)
    }
  }
}
