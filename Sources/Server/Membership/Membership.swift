internal import Async
internal import Codec
internal import Glibc
public import Gossip
internal import Linux
public import Log
public import Model
internal import Net
internal import Synchronization
internal import TLS
public import Transport

/// A server's part in the gossip pool: the core (`GossipCore`), its sockets, its files, and its servers by name.
public final class Membership: Sendable {
  /// What came of a join.
  public struct JoinResult: Sendable {
    /// Servers that were reached.
    public var reached = 0
    /// Why others were not, by the address given.
    public var failures: [String: String] = [:]
  }

  /// The tag that has `ServerMember.caID`.
  public static let caTag: String = "rpc_ca"

  private let configuration: MembershipConfiguration
  private let driver: GossipDriver
  private let listener: Listener
  private let disk: DiskWriter
  private let logger: Logger
  /// What was on disk at the start.
  private let before: KnownServersFile
  private let hasLeft = Atomic(false)
  /// The port listened on, UDP and TCP.
  public let port: UInt16

  /// Binds the sockets and becomes a pool of one.
  /// - Parameters:
  ///   - endpoint: whose thread serves gossip, too. When it is closed, gossip ends.
  ///   - onChange: told of every change of another server, in order, on that thread: it must not block.
  /// - Throws: `MembershipError` for addresses, keys and files that can't be used.
  public init(
    _ configuration: MembershipConfiguration, beside endpoint: RPCEndpoint, logger: Logger,
    onChange: @escaping @Sendable (ServerMemberChange) -> Void
  ) throws(MembershipError) {
    let now = Clock.realtimeNanoseconds
    var configuration = configuration
    configuration.life = UInt64(clamping: now / 1_000_000)
    self.configuration = configuration
    self.logger = logger
    let keyFile = "\(configuration.folder)/\(KeyRingFile.name)"
    let membersFile = "\(configuration.folder)/\(KnownServersFile.name)"
    let (keys, ignoresKey) = try KeyRingFile.load(keyFile, configured: configuration.encryptKey)
    if ignoresKey {
      logger.warn("using the key ring on disk instead of the configured `encrypt` key", ["path": keyFile])
    }
    before = KnownServersFile.load(membersFile)
    let sockets = try GossipSockets(host: configuration.bindHost, port: configuration.port)
    port = sockets.port
    let disk = DiskWriter(logger: logger)
    self.disk = disk
    let ourselves = Member(
      name: configuration.name,
      address: GossipAddress(
        host: configuration.advertisedHost, port: configuration.advertisedPort ?? sockets.port),
      tags: configuration.tags, incarnation: UInt64(clamping: now / 1_000_000_000))
    do {
      let seed = try SecureRandom.bytes(8).reduce(0) { $0 << 8 | UInt64($1) }
      let core = GossipCore(
        ourselves, configuration: configuration.gossip, keys: keys, cipher: .aesGCM, session: UInt64(clamping: now),
        seed: seed, now: UInt64(Clock.monotonicNanoseconds))
      let changes = ChangeSink(logger: logger, onChange: onChange)
      let driver = GossipDriver(
        core: core, socket: sockets.packets, reactor: endpoint.reactor, logger: logger, onEvent: { changes.take($0) },
        onKeys: { disk.write(keyFile, KeyRingFile.encode($0)) })
      self.driver = driver
      try driver.register()
      listener = try Listener(sockets.listener, on: endpoint.reactor) { driver.accepted($0, $1) }
      changes.afterEach.set { [weak self] in self?.remember() }
      // Those who knew this server may have found it again by now.
      if members.count > 1 { remember() }
    } catch {
      throw MembershipError("gossip can't start: \(error)")
    }
    if keys.isEncrypting {
      if !Files.exists(keyFile) { disk.write(keyFile, KeyRingFile.encode(driver.view.keys)) }
    } else if configuration.bindHost != "localhost", IPAddress(configuration.bindHost)?.isLoopback != true {
      logger.warn(
        "gossip is not encrypted: anyone who can reach the port can list false servers and hide new ones (server.encrypt)"
      )
    }
  }

  // MARK: looking

  /// All members that are not forgotten, this one first.
  public var members: [Member] { driver.view.members }

  /// The same as servers.
  public var servers: [ServerMember] { members.map { ServerMember($0) } }

  /// The same as the API shows them.
  public var agentMembers: [AgentMember] { members.map { AgentMember($0) } }

  /// Whether gossip is encrypted.
  public var isEncrypted: Bool { !driver.view.keys.isEmpty }

  /// Figures for `agent/self`.
  public var statistics: [String: String] {
    let view = driver.view
    var figures: [String: String] = [:]
    for (name, value) in view.statistics.fields { figures[name] = "\(value)" }
    figures["members"] = "\(view.members.count)"
    figures["failed"] = "\(view.members.count { $0.status == .failed })"
    figures["left"] = "\(view.members.count { $0.status == .left })"
    figures["health_score"] = "\(view.healthScore)"
    figures["queued"] = "\(view.queuedBroadcasts)"
    figures["encrypted"] = "\(!view.keys.isEmpty)"
    return figures
  }

  // MARK: orders

  /// Joins the pool that these servers are in.
  /// - Parameter addresses: `host:port` of their gossip; the port defaults to 4648, names are looked up.
  public func join(_ addresses: [String]) async -> JoinResult {
    var result = JoinResult()
    var given: [GossipAddress: String] = [:]
    var targets: [GossipAddress] = []
    for text in addresses {
      do throws(RPCError) {
        let (host, port) = try Resolver.split(text, defaultPort: MembershipConfiguration.defaultPort)
        for found in try await Resolver.addresses(host, port) {
          let target = GossipAddress(host: found.host, port: found.port)
          if given.updateValue(text, forKey: target) == nil { targets.append(target) }
        }
      } catch {
        result.failures[text] = error.message
      }
    }
    guard !targets.isEmpty else { return result }
    let wanted = targets
    let outcome = await withCheckedContinuation { driver.give(.join(wanted, $0)) }
    result.reached = outcome.reached
    for (address, reason) in outcome.failures { result.failures[given[address] ?? "\(address)"] = reason }
    return result
  }

  /// Goes on asking at addresses where a join found nobody, as often and as long as a failed member is asked. Servers that begin
  /// while the network is parted find those of their own part only, and would stay two pools for good.
  ///
  /// Returns when all were found, or the task is cancelled.
  public func keepAsking(_ addresses: [String]) async {
    let (pause, retention) = (configuration.gossip.reconnectInterval, configuration.gossip.failedRetention)
    var missing = addresses
    for _ in 0..<retention / pause {
      // Nobody tells when one of them can be reached; the sleep fails only when the task is cancelled.
      guard !missing.isEmpty, await sleep(for: .nanoseconds(pause)) else { return }
      let known = Set(members.map(\.address.description))
      missing = await join(missing.filter { !known.contains($0) }).failures.keys.sorted()
    }
  }

  /// Tells the pool these tags beside the configured ones, instead of those that were added before.
  public func addTags(_ tags: [String: String]) {
    driver.give(.setTags(configuration.tags.merging(tags) { configured, _ in configured }))
  }

  /// Gives a pool without keys its first one. See `GossipCore.Input.offerKeys`.
  public func offer(key: [UInt8], begins: Bool) throws(KeyRingError) {
    driver.give(.offerKeys(try KeyRing([key]), begins: begins))
  }

  /// Takes a failed server for one that left; one that lives objects and stays.
  /// - Parameter prune: forgets it, too.
  /// - Returns: false if there is no such server.
  public func forceLeave(_ name: String, prune: Bool) -> Bool {
    guard members.contains(where: { $0.name == name }) else { return false }
    driver.give(.forceLeave(name, prune: prune))
    return true
  }

  /// Changes or reads the key rings of all servers.
  public func keyRing(_ operation: KeyRingOperation) async -> KeyRingReport {
    let report = await withCheckedContinuation { driver.give(.keyRing(operation, $0)) }
    await disk.flush()
    return report
  }

  /// Returns why a change of the key rings would split the pool, or nil if it is safe.
  ///
  /// Each server changes its ring on its own. One that misses the change, or refuses it, would then no longer share a key with
  /// the others, and no later change would reach it.
  public func obstacle(to operation: KeyRingOperation) async -> String? {
    switch operation {
    case .install, .list: return nil
    case .use, .remove: break
    }

    let failed = members.filter { $0.status == .failed }.map(\.name).sorted()
    guard failed.isEmpty else {
      return
        "failed servers would miss the change and be locked out (\(failed.joined(separator: ", "))): bring them back, "
        + "or run `serai server force-leave <name>` for each that is gone"
    }

    let rings = await keyRing(.list)
    if let silent = rings.errors.min(by: { $0.key < $1.key }) {
      return "server \(silent.key) would miss the change (\(silent.value)): try again when it answers"
    }

    switch operation {
    case .use(let key) where rings.keys[key, default: 0] < rings.members:
      return "the key is not installed on all servers, only on \(rings.keys[key, default: 0]) of \(rings.members): "
        + "run `serai operator gossip keyring install <key>` first"
    case .remove(let key) where rings.primaryKeys[key] != nil:
      return "the key is the primary one on \(rings.primaryKeys[key, default: 0]) of \(rings.members) servers: "
        + "run `serai operator gossip keyring use <key>` with another key first"
    default: return nil
    }
  }

  /// Says goodbye to the pool.
  public func leave() async {
    hasLeft.store(true, ordering: .sequentiallyConsistent)
    remember()
    await withCheckedContinuation { driver.give(.leave($0)) }
    await disk.flush()
  }

  /// Stops without a goodbye: to the others this server will have failed, or be back before it has.
  public func stop() async {
    listener.close()
    await withCheckedContinuation { driver.give(.stop($0)) }
    await disk.flush()
  }

  // MARK: the servers of before

  /// Addresses of the pool that this server was in, to join again; none after a goodbye unless that is configured.
  public var previousAddresses: [String] {
    before.hasLeft && !configuration.rejoinsAfterLeave ? [] : before.addresses
  }

  private func remember() {
    let isGone = hasLeft.load(ordering: .sequentiallyConsistent)
    let others = members.dropFirst().filter { $0.status != .left }
    let peers = others.map { ServerMember($0) }.filter { $0.region == configuration.region }
    // Whoever says goodbye keeps the addresses that it knew, for `rejoin_after_leave`.
    let file = KnownServersFile(
      addresses: others.map(\.address.description), hasLeft: isGone, rpcAddresses: peers.map(\.rpcAddress))
    disk.write("\(configuration.folder)/\(KnownServersFile.name)", JSON.encode(file))
  }
}

/// Hands events on: to the log, to whoever is interested, to the disk.
private final class ChangeSink: Sendable {
  private let logger: Logger
  private let onChange: @Sendable (ServerMemberChange) -> Void
  let afterEach = Callback<@Sendable () -> Void>()

  init(logger: Logger, onChange: @escaping @Sendable (ServerMemberChange) -> Void) {
    self.logger = logger
    self.onChange = onChange
  }

  func take(_ event: MembershipEvent) {
    switch event {
    case .joined(let member): logger.info("server joined", ["name": member.name, "address": "\(member.address)"])
    case .updated(let member): logger.info("server changed", ["name": member.name, "address": "\(member.address)"])
    case .failed(let member): logger.warn("server failed", ["name": member.name, "address": "\(member.address)"])
    case .left(let member): logger.info("server left", ["name": member.name, "address": "\(member.address)"])
    case .removed(let member): logger.info("server forgotten", ["name": member.name])
    case .conflict(let member, let other):
      logger.error(
        "two servers have the same name, ignoring the second: give each a unique name in its configuration",
        ["name": member.name, "address": "\(member.address)", "other": "\(other)"])
    case .incompatible(let member):
      logger.error(
        "a server has no gossip protocol version in common with this one: upgrade the older of the two",
        ["name": member.name, "versions": "\(member.protocolMin) to \(member.protocolMax)"])
    }
    if let change = ServerMemberChange(event) { onChange(change) }
    afterEach.action?()
  }
}

extension GossipCipher {
  /// AES in Galois/Counter Mode, by the length of the key.
  static let aesGCM = GossipCipher(
    overheadBytes: AESGCM.overheadBytes,
    // A key ring takes no key that could fail here.
    seal: { plaintext, key, authenticated in try? AESGCM.seal(plaintext, key: key, authenticating: authenticated) },
    open: { sealed, key, authenticated in
      (try? AESGCM.open(sealed, key: key, authenticating: authenticated)) ?? nil
    })
}
