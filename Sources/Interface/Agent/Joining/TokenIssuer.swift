internal import ClusterTrust
internal import Codec
internal import Linux
internal import Membership
internal import Model
internal import Server

/// Makes join tokens from a server's files, without asking its agent.
struct TokenIssuer {
  static let defaultLifetime: Nanoseconds = .hours(24)
  static let defaultServerCount: Int = 3

  private let settings: Settings
  private let ca: ClusterCA
  private let serverID: Identifier
  private let peerAddresses: [String]
  private let lifetime: Nanoseconds

  /// - Parameter lifetime: zero makes tokens that do not expire.
  init(_ settings: Settings, ca: ClusterCA, serverFolder: String, lifetime: Nanoseconds = defaultLifetime) throws {
    self.settings = settings
    self.ca = ca
    self.lifetime = lifetime
    serverID = try ServerIdentity.loadOrMake(in: serverFolder)
    peerAddresses = PoolFiles(folder: serverFolder).peerRPCAddresses
  }

  /// A token for any number of clients.
  func clientToken(pool: String) throws -> JoinToken {
    var fields = try commonFields()
    fields.nodePool = pool
    // A scaling group must grow while this server is away, and after it was replaced.
    fields.servers += peerAddresses
    return try JoinToken(.client, fields, signedBy: ca)
  }

  /// A token for one server.
  /// - Parameter newRegion: a region that this server is to begin with others; nil for the issuer's own.
  func serverToken(newRegion: (name: String, servers: Int)? = nil) throws -> JoinToken {
    let configuration = settings.configuration
    let section = configuration.server
    var invitation = JoinToken.Invitation()
    invitation.issuer = serverID
    invitation.issuerRegion = configuration.region
    invitation.gossipAddress = settings.listeners.serf
    invitation.authoritativeRegion =
      section.authoritativeRegion.isEmpty ? configuration.region : section.authoritativeRegion
    // A second server that expects one would begin a cluster of its own. Servers that expect none could not begin
    // the empty cluster that a restore needs.
    let ownCount: Int = section.bootstrapExpect > 1 ? section.bootstrapExpect : Self.defaultServerCount
    invitation.bootstrapExpect = newRegion?.servers ?? ownCount

    var fields = try commonFields()
    fields.region = newRegion?.name ?? configuration.region
    fields.invitation = invitation
    return try JoinToken(.server, fields, signedBy: ca)
  }

  private func commonFields() throws -> JoinToken.Fields {
    var fields = JoinToken.Fields()
    fields.id = try ca.tokenID(region: settings.configuration.region)
    fields.region = settings.configuration.region
    fields.servers = [settings.advertisedRPC(port: UInt16(clamping: settings.configuration.ports.rpc))]
    fields.enforcesACLs = settings.configuration.acl.enabled == true
    if lifetime != .zero { fields.expiry = Timestamp(nanoseconds: Clock.realtimeNanoseconds) + lifetime }
    return fields
  }
}

extension JoinToken {
  /// The line to paste, after a comment with what `setup revoke` needs.
  ///
  /// An argument would show the token to every local user in `ps`, and stay in sudo's log. The shell's `echo` is no process.
  var instruction: String {
    let machines = role == .server ? "One server" : "Any number of clients"
    let end = fields.expiry.map { "until \(Timestamp(nanoseconds: $0.nanoseconds / 1_000_000_000 * 1_000_000_000))" }
    return "# \(machines), \(end ?? "until it is revoked"). ID \(fields.id)\necho \(text) | sudo serai setup join -"
  }
}
