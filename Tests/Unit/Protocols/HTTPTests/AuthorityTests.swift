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
}
