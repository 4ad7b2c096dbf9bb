internal import Async
internal import Linux
internal import Log
internal import Synchronization
internal import TLS

/// Warns in the log of the certificates in use that are near their end: when that begins, and then once a day.
final class CertificateWatch: Sendable {
  private struct Watched {
    /// `cert` or `ca`, as in the names of the options and of the metrics.
    let kind: String
    let path: String
    let expiry: CertificateExpiry
    var logged: (status: CertificateExpiry.Status, time: Int)?
  }

  private let watched: Mutex<[Watched]> = Mutex([])
  private let logger: Logger

  init(logger: Logger) { self.logger = logger }

  private static var now: Int { Int(Clock.realtimeNanoseconds / 1_000_000_000) }

  /// Seconds until each ends, by kind.
  var secondsLeft: [String: Int] {
    watched.withLock { Dictionary(uniqueKeysWithValues: $0.map { ($0.kind, $0.expiry.notAfter - Self.now) }) }
  }

  /// Watches these certificates instead of the earlier ones.
  func watch(_ files: TLSFiles?) {
    guard let files else { return }
    do throws(TLSError) {
      let (certificate, authority) = try files.expiry()
      watched.withLock {
        $0 = [
          Watched(kind: "cert", path: files.section.certFile, expiry: certificate),
          Watched(kind: "ca", path: files.section.caFile, expiry: authority),
        ]
      }
    } catch {
      logger.warn("failed to read when the TLS certificates expire", ["error": "\(error)"])
    }
    check()
  }

  /// Looks once a minute, until the task is cancelled.
  func run() async {
    while true {
      // No event announces that a certificate is about to expire.
      guard await sleep(for: .seconds(60)) else { return }
      check()
    }
  }

  private func check() {
    let now: Int = Self.now
    let due: [Watched] = watched.withLock { all in
      all.indices.compactMap { index in
        let status: CertificateExpiry.Status = all[index].expiry.status(at: now)
        if status == .valid { return nil }
        if let logged = all[index].logged, logged.status == status, now - logged.time < 86400 { return nil }
        all[index].logged = (status, now)
        return all[index]
      }
    }
    for entry in due {
      let advice: String = entry.logged?.status == .notYetValid ? "check the clock" : "replace it and send SIGHUP"
      let message: String = "the certificate in tls.\(entry.kind)_file \(entry.expiry.text(at: now)): \(advice)"
      if entry.logged?.status == .expiresSoon {
        logger.warn(message, ["path": entry.path])
      } else {
        logger.error(message, ["path": entry.path])
      }
    }
  }
}
