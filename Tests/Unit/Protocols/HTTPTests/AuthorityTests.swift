import TestKit
import Testing

@testable import HTTP

@Suite struct AuthorityTests {
  @Test func theEnvironmentAddsAuthoritiesWhereNoneAreConfigured() throws {
    let folder = try TemporaryFolder()
    let file = try folder.write("ca.pem", "")
    func trusted(_ environment: [String: String], own: String? = nil) -> [String?] {
      var tls = HTTPClientConfiguration.TLS()
      tls.caFile = own
      tls = tls.addingAuthorities { environment[$0] }
      return [tls.caFile, tls.caPath]
    }
    #expect(trusted(["SSL_CERT_FILE": file]) == [file, "/etc/ssl/certs"])
    #expect(
      trusted(["SSL_CERT_DIR": "/absent:" + folder.path]) == [HTTPClientConfiguration.TLS.systemBundle, folder.path])
    #expect(trusted(["SSL_CERT_FILE": file], own: "/own") == ["/own", nil])
    #expect(trusted([:]) == [nil, nil] && trusted(["SSL_CERT_FILE": folder.file("absent")]) == [nil, nil])
  }

  @Test func otherProgramsGetCertificatesButNoKeys() throws {
    let certificate = "-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n"
    let folder = try TemporaryFolder(files: [
      "both.pem": "-----BEGIN PRIVATE KEY-----\nYg==\n-----END PRIVATE KEY-----\n" + certificate + "a note\n"
    ])
    let variables = ["SSL_CERT_FILE": folder.file("both.pem"), "SSL_CERT_DIR": folder.path]
    #expect(try HTTPClientConfiguration.TLS.authorities { variables[$0] } == Array((certificate + certificate).utf8))
    #expect(try HTTPClientConfiguration.TLS.authorities { _ in nil } == nil)
  }
}
