internal import Net
internal import TLS

// Private keys and X.509 certificates. The random bits of keys and serial numbers come from GnuTLS, not from the host.
extension FunctionSets {
  private static let certificateType: String = "sprig.certificate"

  static func addSprigCertificates(_ table: inout FunctionTable) {
    let certificate = ValueType.object(certificateType)
    let algorithms: [ByteString: KeyAlgorithm] = [
      "": .rsa(bits: 4096), "rsa": .rsa(bits: 4096), "dsa": .dsa, "ecdsa": .ecdsa, "ed25519": .ed25519,
    ]
    table.add("genPrivateKey", [.string], result: .string) { call in
      let name = ByteString(bytes: call.text(0))
      guard let algorithm = algorithms[name] else { return .string("Unknown type " + name) }
      try call.rendering.charge(algorithm == .ecdsa || algorithm == .ed25519 ? Cost.bcrypt : Cost.privateKey)
      return .string(ByteString(bytes: try algorithm.generate()))
    }
    table.add("buildCustomCert", [.string, .string], result: certificate) { call in
      let pair = CertificateAndKey(certificate: try base64Decoded(call.text(0)), key: try base64Decoded(call.text(1)))
      try call.rendering.charge(Cost.bcrypt)
      try pair.validate()
      return value(of: pair)
    }
    // Common name, IP addresses, DNS names, days.
    let leaf: [ValueType] = [.string, .list(.any), .list(.any), .int]
    let makers: [ByteString: [ValueType]] = [
      "genCA": [.string, .int], "genSelfSignedCert": leaf, "genSignedCert": leaf + [certificate],
    ]
    for (name, parameters) in makers {
      let isAuthority = name == "genCA"
      table.add(name, parameters, result: certificate) { try certify($0, key: nil, isAuthority: isAuthority) }
      table.add(name + "WithKey", parameters + [.string], result: certificate) { call in
        try certify(call, key: call.text(parameters.count), isAuthority: isAuthority)
      }
    }
  }

  private static func certify(_ call: TemplateCall, key: [UInt8]?, isAuthority: Bool) throws -> TemplateValue {
    let days = call.int(isAuthority ? 1 : 3)
    guard days.magnitude <= 1_000_000 else { throw FunctionFailure("a certificate cannot be valid for \(days) days") }
    var subject = CertificateSubject(
      commonName: String(decoding: call.text(0), as: UTF8.self), days: days, now: Int(call.rendering.host.now.seconds))
    if !isAuthority {
      subject.addresses = try names(call.value(1)).map(address)
      subject.dnsNames = try names(call.value(2))
    }
    var issuer: CertificateAndKey?
    if case .object(let object) = call.value(4) {
      let parts = try object.fields.map { try call.textValue($0.value) }
      issuer = CertificateAndKey(certificate: parts.first ?? [], key: parts.last ?? [])
    }
    try call.rendering.charge(Cost.certificate)
    let ownKey = try key ?? KeyAlgorithm.rsa(bits: 2048).generate()
    return value(of: try CertificateAndKey.certify(ownKey, as: subject, isAuthority: isAuthority, issuer: issuer))
  }

  private static func value(of pair: CertificateAndKey) -> TemplateValue {
    let fields: [(name: ByteString, value: TemplateValue)] = [
      ("Cert", .string(ByteString(bytes: pair.certificate))), ("Key", .string(ByteString(bytes: pair.key))),
    ]
    return .object(TemplateRecord(certificateType, fields))
  }

  private static func names(_ list: TemplateValue) throws -> [String] {
    let elements = Conversions.elements(list) ?? []
    guard elements.count <= 1_000 else { throw FunctionFailure("a certificate takes at most 1000 names of each kind") }
    return try elements.map { element in
      guard case .string(let name) = element else {
        throw FunctionFailure("a certificate's names and addresses must be strings, but got \(element.typePhrase)")
      }
      return name.description
    }
  }

  private static func address(_ text: String) throws -> [UInt8] {
    guard let bytes = IPAddress(text)?.bytes else {
      throw FunctionFailure(Quoting.quoted(ByteString(text)) + " is not an IP address")
    }
    return bytes
  }
}
