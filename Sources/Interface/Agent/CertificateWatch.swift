internal import API
internal import Async
internal import Linux
internal import Locks
internal import Log
internal import TLS
internal import Transport

/// Tells the log of the certificates in use: what a reload did to them, which were refused, and, when that begins and then
/// once a day, which are near their end or cannot work.
final class CertificateWatch: Sendable {
  private struct State {
    var inUse: TLSFiles.Contents?
    /// By the kind of a concern and its status: when it was last logged.
    var logged: [String: Int] = [:]
    var refusal: (text: String, time: Int)?
    /// Those that were logged in this minute.
    var refusals: Set<String> = []
  }

  private let state: Mutex<State> = Mutex(State())
  private let logger: Logger
  /// Seconds since 1970-01-01 UTC.
  private let clock: @Sendable () -> Int

  init(logger: Logger, clock: @escaping @Sendable () -> Int = { Int(Clock.realtimeNanoseconds / 1_000_000_000) }) {
    self.logger = logger
    self.clock = clock
  }

  /// Seconds until each ends, by kind: `cert` or `ca`, as in the names of the options and of the metrics.
  var secondsLeft: [String: Int] {
    guard let inUse = state.withLock({ $0.inUse }) else { return [:] }
    return ["cert": inUse.expiry.notAfter - clock(), "ca": inUse.authorityExpiry.notAfter - clock()]
  }

  /// For the servers, as a server's gossip tags and as a node's attributes.
  var published: (tags: [String: String], attributes: [String: String]) {
    guard let inUse = state.withLock({ $0.inUse }) else { return ([:], [:]) }
    let trusted: Int = inUse.trustedCount
    return (
      CertificateNote.tags(certificate: inUse.note, authority: inUse.authorityNote, trusted: trusted),
      CertificateNote.attributes(certificate: inUse.note, authority: inUse.authorityNote, trusted: trusted)
    )
  }

  /// Why a connection to another agent failed in the last two minutes, if a certificate was the cause.
  var recentRefusal: String? { state.withLock { $0.refusal }.flatMap { clock() - $0.time < 120 ? $0.text : nil } }

  /// Watches these certificates instead of the earlier ones, and says how they differ from them.
  func watch(_ contents: TLSFiles.Contents) {
    let before: TLSFiles.Contents? = state.withLock { state in
      defer { state = State(inUse: contents) }
      return state.inUse
    }
    if let before {
      let isSame: Bool = before.chain == contents.chain
      logger.info(
        isSame ? "the TLS certificate is unchanged: its file holds the one in use" : "the TLS certificate was replaced",
        ["path": contents.certificatePath, "expires": contents.note.end])
      if before.authorities != contents.authorities {
        let names: String = contents.authorities.map(\.commonName).joined(separator: ", ")
        logger.info("the trusted CAs have changed", ["path": contents.authorityPath, "trusted": names])
      }
    }
    check()
  }

  /// Takes note of a connection between agents that a certificate has ended.
  /// - Parameter isLogged: false where the caller of the connection says it.
  func refused(_ error: RPCError, host: String, isLogged: Bool) {
    let isNew: Bool = state.withLock { state in
      state.refusal = (error.message, clock())
      return state.refusals.count < 16 && state.refusals.insert(host + error.message).inserted
    }
    if isNew, isLogged {
      logger.warn("a connection failed over a certificate", ["peer": host, "error": error.message])
    }
  }

  /// Looks once a minute, until the task is cancelled.
  func run() async {
    // No event announces that a certificate is about to expire.
    while await sleep(for: .seconds(60)) { check() }
  }

  func check() {
    let now: Int = clock()
    let due: [TLSFiles.Concern] = state.withLock { state in
      state.refusals = []
      return (state.inUse?.concerns(at: now) ?? []).filter { concern in
        guard concern.status != .valid else { return false }
        let key: String = "\(concern.option) \(concern.status)"
        if let logged = state.logged[key], (0..<86400).contains(now - logged) { return false }
        state.logged[key] = now
        return true
      }
    }
    for concern in due {
      let message: String = "the certificate in tls.\(concern.option) \(concern.text): \(concern.fix)"
      if concern.status == .expiresSoon {
        logger.warn(message, ["path": concern.path])
      } else {
        logger.error(message, ["path": concern.path])
      }
    }
  }
}
