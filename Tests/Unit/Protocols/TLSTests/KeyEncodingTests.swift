import TLS
import Testing

@Suite struct KeyEncodingTests {
  /// RFC 5915 gives a P-256 scalar 32 bytes. The key's DER then begins with 30 77 02 01 01 04, and has 121 bytes.
  @Test func everyKeyHasTheStandardLength() throws {
    for _ in 0..<32 {
      let authority = try CertificateAndKey.authority(CertificateSubject(commonName: "ca", days: 1, now: 1_800_000_000))

      for key in [authority.key, try KeyPair().privateKey] {
        let lines = String(decoding: key, as: UTF8.self).split(separator: "\n")
        #expect(lines.dropFirst().first?.hasPrefix("MHcCAQEE") == true)
      }
    }
  }
}
