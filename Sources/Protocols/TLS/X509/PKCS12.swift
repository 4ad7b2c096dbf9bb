internal import CGnuTLS

extension CertificateAndKey {
  /// The certificate and its key as a PKCS #12 file (RFC 7292), which browsers import.
  /// - Parameters:
  ///   - name: what a browser lists it as.
  ///   - password: protects the key.
  public func pkcs12(name: String, password: String) throws(TLSError) -> [UInt8] {
    let operation: String = "write a PKCS #12 file"
    let own: Certificate = try Certificate(pem: certificate)
    let privateKey: PrivateKey = try PrivateKey.read(pem: key)
    var identifier: [UInt8] = [UInt8](repeating: 0, count: 64)
    var size: Int = identifier.count
    try check(gnutls_x509_crt_get_key_id(own.pointer, 0, &identifier, &size), operation)
    var file: gnutls_pkcs12_t?
    try check(gnutls_pkcs12_init(&file), operation)
    defer { gnutls_pkcs12_deinit(file) }
    var datum: gnutls_datum_t = gnutls_datum_t()
    try check(gnutls_x509_crt_export2(own.pointer, GNUTLS_X509_FMT_DER, &datum), operation)
    var bags: [(gnutls_pkcs12_bag_type_t, [UInt8])] = [(GNUTLS_BAG_CERTIFICATE, take(&datum))]
    // Triple DES and SHA-1 are what every key store reads: those of macOS before 15 read nothing newer.
    try check(
      gnutls_x509_privkey_export2_pkcs8(
        privateKey.pointer, GNUTLS_X509_FMT_DER, password, GNUTLS_PKCS_PKCS12_3DES.rawValue, &datum), operation)
    bags.append((GNUTLS_BAG_PKCS8_ENCRYPTED_KEY, take(&datum)))
    for (kind, bytes) in bags {
      var bag: gnutls_pkcs12_bag_t?
      try check(gnutls_pkcs12_bag_init(&bag), operation)
      defer { gnutls_pkcs12_bag_deinit(bag) }
      let index: UInt32 = UInt32(try check(withDatum(bytes) { gnutls_pkcs12_bag_set_data(bag, kind, &$0) }, operation))
      try check(withDatum(Array(identifier.prefix(size))) { gnutls_pkcs12_bag_set_key_id(bag, index, &$0) }, operation)
      try check(gnutls_pkcs12_bag_set_friendly_name(bag, index, name), operation)
      try check(gnutls_pkcs12_set_bag(file, bag), operation)
    }
    try check(gnutls_pkcs12_generate_mac2(file, GNUTLS_MAC_SHA1, password), operation)
    try check(gnutls_pkcs12_export2(file, GNUTLS_X509_FMT_DER, &datum), operation)
    return take(&datum)
  }
}
