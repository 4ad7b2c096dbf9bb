import Glibc
import Linux
import Testing

/// The HTTPS API with an RSA certificate, which static key exchange would need.
@Suite(.enabled(if: isRoot && Files.exists("/usr/bin/openssl"), "needs root and openssl"), .timeLimit(.minutes(10)))
struct TrustTests {
  @Test(arguments: ["GnuTLS", "OpenSSL"])
  func onlyTheGivenCAIsTrustedAndSuitesHaveForwardSecrecy(flavourOfLibcurl: String) async throws {
    try await Scratch.with { scratch in
      // A library that cannot be loaded stands for one that the host lacks.
      if flavourOfLibcurl == "OpenSSL" { try scratch.write("libcurl-gnutls.so.4", "") }
      let libraries = scratch.folder + (getenv("LD_LIBRARY_PATH").map { ":" + String(cString: $0) } ?? "")
      for name in ["own", "other"] {
        try Files.makeDirectories("\(scratch.folder)/\(name)")
        let command =
          "req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=\(name) -addext subjectAltName=IP:127.0.0.1 "
          + "-keyout \(name).key -out \(name)/ca-certificates.crt"
        let made = try await scratch.run("/usr/bin/openssl", command.split(separator: " ").map(String.init))
        try #require(made.code == 0, "\(made)")
      }
      let certificate = "\(scratch.folder)/own/ca-certificates.crt"
      let agent = try Agent(
        scratch, .server,
        settings: """
          tls {
            http      = true
            ca_file   = "\(certificate)"
            cert_file = "\(certificate)"
            key_file  = "\(scratch.folder)/own.key"
          }
          """)
      try agent.launch()
      /// Runs a command on a host whose system CAs are those of the agent.
      func members(_ environment: [String: String]) async throws -> Outcome {
        try await scratch.run(
          "/usr/bin/unshare",
          [
            "-m", "sh", "-c", "mount --bind own /etc/ssl/certs && exec \"$0\" server members",
            try Programs.path("serai"),
          ],
          environment: environment.merging(
            ["NOMAD_ADDR": "https://127.0.0.1:\(agent.httpPort)", "LD_LIBRARY_PATH": libraries]) { $1 })
      }
      try await until("the system's CAs are trusted by default") { try await members([:]).code == 0 }
      #expect(try await members(["NOMAD_CAPATH": "own"]).code == 0)
      #expect(try await members(["NOMAD_CAPATH": "own", "NOMAD_CACERT": "other/ca-certificates.crt"]).code == 0)
      for environment in [["NOMAD_CACERT": "other/ca-certificates.crt"], ["NOMAD_CAPATH": "other"]] {
        let outcome = try await members(environment)
        #expect(outcome.code != 0 && outcome.errors.contains("failed in TLS"), "\(environment): \(outcome)")
      }

      for (suite, isAccepted) in [("ECDHE-RSA-AES128-GCM-SHA256", true), ("AES128-GCM-SHA256", false)] {
        let outcome = try await scratch.run(
          "/usr/bin/openssl", ["s_client", "-connect", "127.0.0.1:\(agent.httpPort)", "-tls1_2", "-cipher", suite])
        #expect(outcome.output.contains("Cipher is \(suite)") == isAccepted, "\(outcome)")
      }
    }
  }
}
