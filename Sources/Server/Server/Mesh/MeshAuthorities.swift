internal import Async
internal import Codec
internal import Log
internal import State
internal import TLS

/// The mesh's certificate authority.
///
/// Its private key is in the state, encrypted by the active key of the key ring. A new active key brings a new authority. The
/// old one signs the new one's key too, so that a proxy that has not yet heard of the change accepts the new certificates, and
/// it stays trusted until its own have expired.
extension MeshEndpoints {
  private static let authorityDays: Int = 3650
  /// An authority is replaced at this age, well before it expires.
  private static let longestService: Nanoseconds = .hours(8 * 8760)
  /// A certificate is valid from so long before it was made. An authority from further in the future is replaced.
  private static let backdating: Nanoseconds = .minutes(1)

  /// The authority that signs, with its private key. The leader creates it when it is first needed.
  func activeMeshAuthority() async throws(ServerError) -> (stored: MeshAuthority, signer: CertificateAndKey) {
    let cipher = try await keyring.variableCipher()
    if let active = usableMeshAuthority(cipher) { return active }
    // A new leader may not have applied the newest authority yet.
    try await confirmRead(isConsistent: false)
    if let active = usableMeshAuthority(cipher) { return active }
    var change = MeshAuthorityChange()
    let predecessor = reader.meshAuthoritiesByAge.first
    change.predecessor = predecessor?.id ?? .none
    do { change.added = try makeMeshAuthority(after: predecessor, cipher) } catch {
      throw ServerError(.internal, "failed to create the mesh's certificate authority: \(error)")
    }
    _ = try await core.propose(.meshAuthorityChange(change))
    guard let active = usableMeshAuthority(cipher) else {
      throw ServerError(.unavailable, "the mesh's certificate authority is being replaced: try again")
    }
    return active
  }

  private func usableMeshAuthority(_ cipher: VariableCipher) -> (stored: MeshAuthority, signer: CertificateAndKey)? {
    guard let newest = reader.meshAuthoritiesByAge.first, newest.rootKeyID == cipher.keyID,
      now < newest.createTime + Self.longestService, newest.createTime <= now + Self.backdating
    else { return nil }
    return newest.signer(cipher).map { (newest, $0) }
  }

  private func makeMeshAuthority(after predecessor: MeshAuthority?, _ cipher: VariableCipher) throws -> MeshAuthority {
    var authority = MeshAuthority()
    (authority.id, authority.rootKeyID, authority.createTime) = (Identifier.random(), cipher.keyID, now)
    // Programs that join natively expect the suffix of Consul's trust domains.
    authority.trustDomain = predecessor?.trustDomain ?? "\(Identifier.random()).consul"
    var subject = CertificateSubject(
      commonName: "Serai mesh CA \(authority.id)", days: Self.authorityDays, now: Int(now.nanoseconds / 1_000_000_000))
    subject.uris = ["spiffe://\(authority.trustDomain)"]
    let key = try KeyAlgorithm.ecdsa.generate()
    func certificate(by issuer: CertificateAndKey?) throws -> String {
      let made = try CertificateAndKey.certify(key, as: subject, isAuthority: true, issuer: issuer)
      return String(decoding: made.certificate, as: UTF8.self)
    }
    authority.certificate = try certificate(by: nil)
    if let issuer = predecessor?.signer(cipher) { authority.crossCertificate = try certificate(by: issuer) }
    authority.sealed = Blob(try cipher.seal(key, authority.sealingContext))
    return authority
  }

  /// The leader's work. Authorities age with the wall clock, which may be set; a cluster without one is left alone.
  func keepMeshAuthorities() async {
    repeat {
      let mark: TableMark = mark(of: .meshAuthorities)
      if reader.meshAuthoritiesByAge.isEmpty { await waitForChange(since: mark) }
      if !Task.isCancelled { await maintainMeshAuthorities() }
    } while await sleep(for: .seconds(1))
  }

  /// Follows the key ring, and drops the authorities whose last certificates have expired.
  func maintainMeshAuthorities() async {
    let authorities = reader.meshAuthoritiesByAge
    if authorities.isEmpty { return }
    var change = MeshAuthorityChange()
    change.removed = zip(authorities, authorities.dropFirst()).filter { successor, _ in
      now > successor.createTime + configuration.mesh.certificateLifetime + .minutes(1)
    }.map(\.1.id)
    do throws(ServerError) {
      _ = try await activeMeshAuthority()
      if !change.removed.isEmpty { _ = try await core.propose(.meshAuthorityChange(change)) }
    } catch {
      logger.debug("failed to rotate the mesh's certificate authority, retrying later", ["error": error.message])
    }
  }

  /// Ends the trust in the authorities of a root key that was removed by force.
  func revokeMeshAuthorities(of rootKey: Identifier) async throws(ServerError) {
    var change = MeshAuthorityChange()
    change.removed = reader.meshAuthoritiesByAge.filter { $0.rootKeyID == rootKey }.map(\.id)
    if change.removed.isEmpty { return }
    // The trust domain lives on in a successor.
    _ = try await activeMeshAuthority()
    _ = try await core.propose(.meshAuthorityChange(change))
  }
}

extension MeshAuthority {
  /// No variable has such a context, so neither can be passed off as the other.
  fileprivate var sealingContext: [UInt8] { [0xFF] + Array("mesh authority \(id)".utf8) }

  /// Nil if no key of `cipher` decrypts the private key, as after restoring a snapshot without its key ring.
  fileprivate func signer(_ cipher: VariableCipher) -> CertificateAndKey? {
    (try? cipher.open(sealed.bytes, sealingContext)).map {
      CertificateAndKey(certificate: Array(certificate.utf8), key: $0)
    }
  }
}
