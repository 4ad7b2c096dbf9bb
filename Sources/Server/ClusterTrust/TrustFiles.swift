internal import Codec
internal import Linux

/// What a server's folder says about whom the server trusts. Every function blocks, and every write is durable.
public struct TrustFiles: Sendable {
  /// `<data_dir>/server`.
  public let folder: String

  /// The CA's certificate, which the operator copies to callers of HTTPS. The server does not read it.
  public var certificatePath: String { folder + "/ca.pem" }

  private var caPath: String { folder + "/ca.key" }
  private var previousCAPath: String { folder + "/previous-ca.key" }
  private var markerPath: String { folder + "/closed" }

  /// The files in `<data_dir>/server`.
  public init(folder: String) { self.folder = folder }

  /// Nil if the server has none yet.
  public func ca() throws -> ClusterCA? { try ClusterCA(file: caPath) }

  /// The CA that `ca` has replaced, if any.
  func previousCA() throws -> ClusterCA? { try ClusterCA(file: previousCAPath) }

  /// Makes `ca` the server's CA, and keeps the CA that it replaces.
  public func store(_ ca: ClusterCA) throws {
    if let old = try self.ca(), old != ca { try Files.replace(previousCAPath, with: old.key, durable: true) }
    try Files.replace(certificatePath, with: try ca.certificate(), permissions: 0o644, durable: true)
    try Files.replace(caPath, with: ca.key, durable: true)
  }

  /// Whether the server admits only machines that prove themselves. Without the marker, its peers may still need plain RPC.
  public var isClosed: Bool { Files.exists(markerPath) }

  /// Writes or removes the marker.
  public func setClosed(_ closed: Bool) throws {
    guard closed != isClosed else { return }
    if closed { try Files.replace(markerPath, with: [], durable: true) } else { try Files.remove(markerPath) }
  }

  /// Records that a server's token is used. Calls must not overlap.
  /// - Parameter attempt: the same attempt may use the token again, because it may have missed the answer.
  /// - Returns: false if another attempt has used it.
  func use(token: Identifier, for attempt: Identifier) throws -> Bool {
    let path = "\(folder)/used-token-\(token)"
    let record = Array(attempt.description.utf8)
    if Files.exists(path) { return try Files.read(path) == record }
    try Files.replace(path, with: record, durable: true)
    return true
  }
}
