internal import Codec
internal import Linux
internal import Net
internal import TLS

/// A CA of a cluster's directory, with its key.
struct ClusterAuthority {
  /// The directories that hold one.
  enum Place: String {
    /// The one that signs.
    case current = "ca"
    /// Trusted already, and not yet signing.
    case next = "ca/next"
    /// No longer signing, and still trusted.
    case previous = "ca/previous"
  }

  let pair: CertificateAndKey
  let summary: CertificateSummary

  init(_ pair: CertificateAndKey, object: String = "") throws {
    self.pair = pair
    summary = try CertificateSummary.all(in: pair.certificate, object: object)[0]
  }

  /// The CA of a file that the key belongs to; nil if there is none. GnuTLS would sign with any key, and nobody could
  /// verify the result.
  init?(among files: CertificateAndKey, object: String) throws {
    // GnuTLS refuses credentials whose key is another certificate's.
    let owner: CertificateSummary? = try CertificateSummary.all(in: files.certificate, object: object).first {
      (try? TLSCredentials(authority: $0.pem, certificate: $0.pem, key: files.key)) != nil
    }
    guard let owner else { return nil }
    try self.init(CertificateAndKey(certificate: owner.pem, key: files.key), object: object)
  }

  /// A common name that no other CA has. While a CA is replaced, the old and the new one are both trusted. Peers choose
  /// between them by name, and so does GnuTLS if one has no key identifier.
  static func uniqueName() throws -> String {
    let mark: String = String(try Randomness.bytes(4).reduce(UInt64(1)) { $0 << 8 | UInt64($1) }, radix: 16)
    return "Nomad Agent CA \(mark.dropFirst())"
  }

  /// A new one.
  init(region: String, days: Int, now: Int) throws {
    var subject = CertificateSubject(commonName: try Self.uniqueName(), days: days, now: now)
    // A unit's name has 64 characters at most (RFC 5280 appendix A).
    if region.count <= 64 - Self.regionPrefix.count { subject.organizationalUnit = Self.regionPrefix + region }
    try self.init(CertificateAndKey.authority(subject))
  }

  private static let regionPrefix: String = "Serai region "

  /// The region of the cluster that the CA in this file was made for, as the CA or the directory around it says.
  static func region(ofFile path: String) -> String? {
    let subject: String = (try? CertificateSummary.all(in: LocalFile.read(path)))?.first?.subject ?? ""
    if let unit = subject.split(separator: ",").first(where: { $0.hasPrefix("OU=" + regionPrefix) }) {
      return String(unit.dropFirst(3 + regionPrefix.count))
    }
    guard let file = try? ClusterFolder.absolute(path), file.hasSuffix("/ca/" + ClusterFolder.authorityName) else {
      return nil
    }
    let root: String = Files.parent(of: Files.parent(of: file))
    let suffix: String = "-cli-nomad.pem"
    return (try? ClusterFolder(reading: root))?.region
      ?? (try? LocalFile.names(in: root + "/cli"))?.first { $0.hasSuffix(suffix) }.map {
        String($0.dropLast(suffix.count))
      }
  }
}

extension ClusterFolder {
  private static let keyName: String = "nomad-agent-ca-key.pem"
  /// Of the CLI's PKCS #12 file.
  static let passwordFile: String = "cli/p12-password"

  var browserFile: String { "cli/\(region)-cli-nomad.p12" }

  /// The certificate alone; nil where there is none.
  func authorityCertificate(_ place: ClusterAuthority.Place) throws -> CertificateSummary? {
    try certificates(in: "\(place.rawValue)/\(Self.authorityName)").first
  }

  func authority(_ place: ClusterAuthority.Place) throws -> ClusterAuthority {
    let (file, keyFile) = ("\(place.rawValue)/\(Self.authorityName)", "\(place.rawValue)/\(Self.keyName)")
    guard let certificate = try read(file), let key = try read(keyFile) else {
      throw CommandFailure(
        "\(path)/\(keyFile) is missing: put the CA's key back. If it is lost, begin a new CA with "
          + "`serai tls ca replace trust`")
    }
    guard (try? TLSCredentials(authority: certificate, certificate: certificate, key: key)) != nil else {
      throw CommandFailure("\(path)/\(keyFile) is not the key of \(file): put the right one back")
    }
    return try ClusterAuthority(CertificateAndKey(certificate: certificate, key: key), object: "\(path)/\(file)")
  }

  /// The CA that signs, if it can today.
  func signer(now: Int) throws -> ClusterAuthority {
    let authority: ClusterAuthority = try authority(.current)
    let expiry: CertificateExpiry = authority.summary.expiry
    switch expiry.status(at: now) {
    case .valid, .expiresSoon: return authority
    case .expired:
      throw CommandFailure("the CA \(expiry.text(at: now)): \(CertificateProblem.Kind.authorityExpired.remedy)")
    case .notYetValid: throw CommandFailure("the CA \(expiry.text(at: now)): correct this host's clock")
    }
  }

  /// The key comes first: a CA exists once its certificate does.
  func store(_ authority: ClusterAuthority, at place: ClusterAuthority.Place) throws {
    try write("\(place.rawValue)/\(Self.keyName)", authority.pair.key, isSecret: true)
    try write("\(place.rawValue)/\(Self.authorityName)", authority.pair.certificate)
  }

  /// The certificate goes first.
  func discard(_ place: ClusterAuthority.Place) throws {
    try CommandFailure.wrapping("Error removing \(path)/\(place.rawValue)") {
      try Files.remove("\(path)/\(place.rawValue)/\(Self.authorityName)")
      try Files.removeTree("\(path)/\(place.rawValue)")
    }
  }

  /// Empty for a file that is not there.
  func certificates(in file: String) throws -> [CertificateSummary] {
    try read(file).map { try CertificateSummary.all(in: $0, object: "\(path)/\(file)") } ?? []
  }

  /// Brings a holder's CA file up to date: it has each CA of the folder, and whatever else was put into it.
  func writeTrust(of holder: Holder, without dropped: CertificateSummary? = nil) throws {
    var trusted: [CertificateSummary] = try certificates(in: holder.authority)
    for place in [ClusterAuthority.Place.previous, .current, .next] {
      if let authority = try authorityCertificate(place), !trusted.contains(authority) { trusted.append(authority) }
    }
    try write(holder.authority, trusted.filter { $0 != dropped }.flatMap(\.pem))
  }

  /// Gives a holder a new key and certificate, for the names and addresses of its last one and of its configuration. It ends
  /// with the CA at the latest.
  /// - Returns: when it ends.
  @discardableResult
  func issue(to holder: Holder, by authority: ClusterAuthority, days: Int, now: Int) throws -> Int {
    let name: String = "\(holder.role).\(region).nomad"
    let end: Int = min(now + days * 86400, authority.summary.expiry.notAfter)
    var subject = CertificateSubject(commonName: name, days: 0, now: now)
    subject.seconds = end - now
    let last: CertificateSummary? = try? certificates(in: holder.certificate).first
    let numeric: IPAddress? = holder.address.flatMap { IPAddress($0) }
    let kept: [String] = last?.dnsNames ?? []
    for added in [name, "localhost"] + kept + (numeric == nil ? [holder.address].compactMap { $0 } : [])
    where !subject.dnsNames.contains(added) {
      subject.dnsNames.append(added)
    }
    for added in [[127, 0, 0, 1]] + (last?.addresses ?? []) + [numeric?.bytes].compactMap({ $0 })
    where !subject.addresses.contains(added) {
      subject.addresses.append(added)
    }
    let made: CertificateAndKey = try authority.pair.issue(subject, isServer: holder.role != "cli", isClient: true)
    try writeTrust(of: holder)
    if holder.role == "cli" { try writeForBrowsers(made, name: name) }
    try write(holder.key, made.key, isSecret: true)
    try write(holder.certificate, made.certificate)
    return end
  }

  private func writeForBrowsers(_ made: CertificateAndKey, name: String) throws {
    var password: String = String(decoding: try read(Self.passwordFile)?.prefix { $0 != 0x0A } ?? [], as: UTF8.self)
    if password.isEmpty {
      password = Blob(try Randomness.bytes(18)).base64.filter { $0.isLetter || $0.isNumber }
      try write(Self.passwordFile, Array("\(password)\n".utf8), isSecret: true)
    }
    try write(browserFile, try made.pkcs12(name: "Serai \(name)", password: password), isSecret: true)
  }
}
