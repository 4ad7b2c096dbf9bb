internal import Codec
internal import Model
internal import Raft
internal import Transport

/// Gossip without a key is open to anybody, so it only says whom to ask. RPC proves that the one who answers is a server, and
/// what a server says there of itself is believed. Until then, a member keeps the address, status and log format that it had.
extension PeerLinks {
  /// Asks the server that a rumour is about, and believes what that shows.
  /// - Returns: false if it has to be asked again.
  func verify(_ rumour: ServerMemberChange) async -> Bool {
    if case .removed = rumour { return await verifyAbsence(rumour, isForgotten: true) }
    guard rumour.member.status == .alive else { return await verifyAbsence(rumour, isForgotten: false) }

    guard let answer = await answer(of: rumour.member), !answer.isStarting else { return false }
    // The answer counts and not the rumour, whose address may be a stranger's relay to the real server.
    settle(rumour, as: [.updated(answer.record?.member ?? rumour.member)])
    return true
  }

  /// A server is gone when it is silent at its known address, or says there that it leaves.
  private func verifyAbsence(_ rumour: ServerMemberChange, isForgotten: Bool) async -> Bool {
    guard var known = knownServer(rumouredAs: rumour.member) else {
      if isForgotten { settle(rumour, as: []) }
      return true
    }
    if let answer = await answer(of: known), answer.isStarting || answer.record?.hasLeft == false { return false }

    known.status = rumour.member.status
    settle(rumour, as: isForgotten ? [.updated(known), .removed(known)] : [.updated(known)])
    return true
  }

  /// Nil if nobody answers at the server's address, or another server does.
  private func answer(of server: ServerMember) async -> ProbeAnswer? {
    // It may be in a distant region.
    let timeout = RegionLinks.connectTimeout
    guard let connection = try? await connect(to: server.rpcAddress, region: server.region, timeout: timeout) else {
      return nil
    }
    defer { connection.close() }

    guard let bytes = try? await connection.call(method: ServerRPC.probe, body: [], timeout: timeout),
      let answer = try? Binary.decode(ProbeAnswer.self, fromPeer: bytes), ServerID(answer.id) == ServerID(server.id)
    else { return nil }
    return answer
  }
}

/// A server's own entry in the gossip pool, as it travels by RPC.
struct ServerRecord: Record {
  private var server: ServerMember = ServerMember(
    id: .none, name: "", region: "", datacenter: "", rpcAddress: "", expect: 0, version: "", status: .alive)
  private var logFormat: Int = 0
  private(set) var hasLeft: Bool = false

  init() {}

  init(_ member: ServerMember) {
    server = member
    logFormat = Int(member.logFormat)
    hasLeft = member.status == .left
  }

  var member: ServerMember {
    var member = server
    member.logFormat = UInt8(clamping: logFormat)
    member.status = hasLeft ? .left : .alive
    return member
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &server.id)
    v.field(2, "Name", &server.name)
    v.field(3, "Region", &server.region)
    v.field(4, "Datacenter", &server.datacenter)
    v.field(5, "RPCAddress", &server.rpcAddress)
    v.field(6, "Expect", &server.expect)
    v.field(7, "Version", &server.version)
    v.field(8, "Life", &server.life)
    v.field(9, "CAID", &server.caID)
    v.field(10, "HTTPAddress", &server.listeners.http)
    v.field(11, "SerfAddress", &server.listeners.serf)
    v.field(12, "ConsulAPIAddress", &server.listeners.consulAPI)
    v.field(13, "LogFormat", &logFormat)
    v.field(14, "HasLeft", &hasLeft)
  }
}
