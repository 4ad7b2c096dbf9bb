public import Codec
internal import Linux

/// The files from which a server's gossip starts, for the commands that set a server up. Every function blocks.
public struct PoolFiles: Sendable {
  private let keyRingPath: String
  private let membersPath: String

  /// The files in `<data_dir>/server`.
  public init(folder: String) {
    keyRingPath = "\(folder)/\(KeyRingFile.name)"
    membersPath = "\(folder)/\(KnownServersFile.name)"
  }

  /// The key ring, the primary key first; empty if there is none.
  public func keys() throws -> [Blob] {
    Files.exists(keyRingPath) ? try JSON.decode([Blob].self, from: try Files.read(keyRingPath)) : []
  }

  /// Replaces the key ring.
  public func store(keys: [Blob]) throws {
    try Files.replace(keyRingPath, with: KeyRingFile.encode(keys.map(\.bytes)), durable: true)
  }

  /// Whether the server knew other servers when it last ran.
  public var hasPeers: Bool { !KnownServersFile.load(membersPath).addresses.isEmpty }

  /// The RPC addresses of the other servers of its region, as the server last knew them.
  public var peerRPCAddresses: [String] { KnownServersFile.load(membersPath).rpcAddresses }

  /// Makes the server look for the pool at this gossip address when it starts.
  public func store(peer address: String) throws {
    try Files.replace(membersPath, with: JSON.encode(KnownServersFile(addresses: [address])), durable: true)
  }
}
