internal import Async
internal import Codec
internal import JWT

/// What a leader keeps in memory so that signing is quick: the decrypted key, and a key that is made ahead of need.
actor SigningKeyCache {
  private var opened: (sealed: Blob, key: JWTSigningKey)?
  private var spare: Task<Result<[UInt8], JWTError>, Never>?

  func key(sealedAs sealed: Blob) -> JWTSigningKey? { opened?.sealed == sealed ? opened?.key : nil }

  func remember(_ key: JWTSigningKey, sealedAs sealed: Blob) { (opened, spare) = ((sealed, key), nil) }

  /// Begins to generate a key in the background, unless there is one.
  func prepare(_ algorithm: JWTAlgorithm) {
    guard spare == nil else { return }
    spare = Task {
      await BlockingPool.shared.run { Result { () throws(JWTError) in try JWTSigningKey.generatePEM(for: algorithm) } }
    }
  }

  /// A private key that has not been stored yet. Concurrent callers get the same one.
  func unusedKey(_ algorithm: JWTAlgorithm) async throws(JWTError) -> [UInt8] {
    prepare(algorithm)
    let result = await spare?.value ?? .failure(.library("no key was generated"))
    if case .failure = result { spare = nil }
    return try result.get()
  }
}
