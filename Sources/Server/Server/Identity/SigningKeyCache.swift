internal import Codec
internal import JWT
internal import Linux

/// What a leader keeps in memory so that signing is quick: the decrypted key, and a key that is made ahead of need.
actor SigningKeyCache {
  private var opened: (sealed: Blob, key: JWTSigningKey)?
  private var spare: Task<Result<[UInt8], JWTError>, Never>?
  private var nextChores: ContinuousClock.Instant = .now + .seconds(1)

  func key(sealedAs sealed: Blob) -> JWTSigningKey? { opened?.sealed == sealed ? opened?.key : nil }

  func remember(_ key: JWTSigningKey, sealedAs sealed: Blob) { (opened, spare) = ((sealed, key), nil) }

  /// True once a minute, for the first time a second after the server's start.
  func takeChoresTurn() -> Bool {
    guard ContinuousClock.now >= nextChores else { return false }
    nextChores = .now + .seconds(60)
    return true
  }

  /// Begins to generate a key on a thread of its own, unless there is one.
  func prepare(_ algorithm: JWTAlgorithm) {
    if spare == nil { spare = Task { await Self.generate(algorithm) } }
  }

  /// A private key that has not been stored yet. Concurrent callers get the same one.
  func unusedKey(_ algorithm: JWTAlgorithm) async throws(JWTError) -> [UInt8] {
    prepare(algorithm)
    let result = await spare?.value ?? .failure(.library("no key was generated"))
    if case .failure = result { spare = nil }
    return try result.get()
  }

  private static func generate(_ algorithm: JWTAlgorithm) async -> Result<[UInt8], JWTError> {
    await withCheckedContinuation { continuation in
      do throws(SystemError) {
        try DetachedThread.start(named: "signing-key", stackBytes: 0) {
          continuation.resume(
            returning: Result { () throws(JWTError) in try JWTSigningKey.generatePEM(for: algorithm) })
        }
      } catch {
        continuation.resume(returning: .failure(.library("failed to generate a signing key: \(error)")))
      }
    }
  }
}
