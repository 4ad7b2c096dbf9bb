public import Codec
internal import Linux
internal import Log
public import Model
internal import Raft
internal import Storage

/// Looks at the data of a server that does not run, and makes the cluster of those that are left.
public struct OutageRecovery: StoppedServer {
  /// The server whose data it is.
  public let id: Identifier
  /// The term of the last entry of its log.
  public let lastTerm: UInt64
  /// The last entry of its log.
  public let lastIndex: UInt64
  /// The members, as the log and the newest snapshot have them.
  public let members: [RaftPeer]
  /// Whether the log ends in the middle of a change of the members.
  public var isChanging: Bool { membership.isJoint }
  private let membership: Membership
  private let logPath: String

  /// Reads a data directory. The agent must not run.
  /// - Throws: `ServerError` naming what can't be read.
  public init(dataDirectory: String) async throws(ServerError) {
    do {
      guard Files.exists("\(dataDirectory)/server/raft.db") else {
        throw ServerError(.notFound, "\(dataDirectory) contains no server data: pass the server's data_dir")
      }
      // Held while it is read: an agent that starts now is told so.
      let directory = try DataDirectory(owning: dataDirectory)
      logPath = directory.logPath
      let peersPath = PeersFile.path(besideLog: directory.logPath)
      guard !Files.exists(peersPath) else {
        throw ServerError(
          .conflict, "\(peersPath) already exists: start the agent to apply it, or remove the file")
      }
      var configuration = ServerConfiguration()
      configuration.logPath = directory.logPath
      configuration.snapshotsPath = directory.snapshotsPath
      configuration.bootstrapExpect = 0
      let (disk, opened) = try await ServerDisk.open(configuration, logger: .silent)
      await disk.close()
      // Such a server never stands for election, so a cluster of it would have no leader.
      if let damage = opened.recovered.damage {
        throw ServerError(.conflict, "a cluster cannot be recovered from \(dataDirectory): \(damage)")
      }

      id = opened.id
      let last = opened.recovered.entries.last?.position ?? opened.recovered.snapshot?.position ?? .zero
      (lastTerm, lastIndex) = (last.term, last.index)
      membership = opened.recovered.newestMembership
      members = membership.members.filter { $0.role != .leaving }.map { member in
        let place = MemberAddress(member.address)
        return RaftPeer(
          id: place.id.isNone ? Identifier(high: member.id.rawValue, low: 0) : place.id, address: place.address,
          isVoter: member.role == .voter)
      }
    } catch let error as ServerError {
      throw error
    } catch {
      throw ServerError(.unavailable, "\(error)")
    }
  }

  /// Whether these can elect a leader: then they need no recovery. A majority of those who have a vote can, unless the log
  /// ends in the middle of a change of the members, which takes a majority of those before it as well.
  public func isMajority(_ survivors: [RaftPeer]) -> Bool {
    let ids = Set(survivors.map { ServerID($0.id) })
    return membership.verdict { ids.contains($0) } == .won
  }

  /// Writes the file that makes these servers the whole cluster when the server starts the next time.
  /// - Returns: its path.
  /// - Throws: `ServerError` naming the file.
  public func write(_ survivors: [RaftPeer]) throws(ServerError) -> String {
    let path = PeersFile.path(besideLog: logPath)
    // Where only new servers are left that had no vote yet, they are all that can go on.
    let hasVoter = survivors.contains { $0.isVoter }
    let peers = survivors.map { survivor in
      var peer = PeersFile.Peer()
      peer.id = survivor.id
      peer.address = survivor.address
      peer.nonVoter = hasVoter && !survivor.isVoter
      return peer
    }
    do throws(SystemError) {
      try Files.replace(path, with: JSON.encode(peers, pretty: true), permissions: 0o600, durable: true)
    } catch {
      throw ServerError(.unavailable, "\(path) can't be written: \(error)")
    }
    return path
  }
}
