import BaseEncoding
import Glibc
import Linux
import TLS
import TestKit
import Testing

@testable import Artifact

/// Clones of repositories that the tests make.
@Suite(.enabled(if: Scratch.has("git", "python3")), .timeLimit(.minutes(10))) struct ArtifactGitTests {
  /// `repo` has two commits on main, the first tagged v1, and a branch.
  private static let repository: String = """
    git config --global user.name test; git config --global user.email test@example.org
    git config --global protocol.file.allow always
    git init -qb main repo; cd repo; mkdir app-1; echo one > app-1/f; ln -s /usr/bin/env link
    git add .; git commit -qm one; git tag v1; git rev-parse HEAD > ../first
    git checkout -qb side; echo side > app-1/f; git commit -qam side
    git checkout -q main; echo two > app-1/f; git commit -qam two; cd ..
    """

  @Test func refDepthAndSubdirectoryAreActedOn() async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell(Self.repository)
      let source = "git::file://\(scratch.folder)/repo"
      let first = String(try scratch.text("../first").dropLast())
      for (number, (query, text)) in [
        ("", "two\n"), ("?ref=v1", "one\n"), ("?ref=side", "side\n"), ("?ref=\(first.prefix(8))", "one\n"),
        ("?ref=side&depth=1", "side\n"), ("?ref=\(first)&depth=1", "one\n"),
      ].enumerated() {
        try await scratch.fetch(source: source + query, to: "\(number)")
        #expect(try scratch.text("\(number)/app-1/f") == text, "\(query)")
      }
      try await scratch.shell(
        """
        test $(git -C task/0 rev-list --count HEAD) = 2; test $(git -C task/4 rev-list --count HEAD) = 1
        test -z "$(git -C task/0 status --porcelain)"
        """)
      try await scratch.fetch(source: source + "//*-1")
      #expect(try scratch.entries("local") == ["f"])
      try await scratch.fetch(source: source + "//app-1/f", to: "local/g", mode: .file)
      #expect(try scratch.text("local/g") == "two\n")
      await expectFailure("nothing") { try await scratch.fetch(source: source + "?ref=nothing") }
      await expectFailure("allow_host_paths") { try await scratch.fetch(source: "git::file://\(scratch.folder)-other") }
      var limits = ArtifactLimits()
      limits.unpackedBytes = 100
      await expectFailure("larger than") { try await scratch.fetch(source: source, limits: limits) }
      #expect(try scratch.entries(".").allSatisfy { !$0.hasPrefix(".git-clone") })
    }
  }

  @Test func submodulesComeOverHTTP() async throws {
    try await Scratch.with([:]) { scratch in
      try await scratch.shell(
        Self.repository + """

          git init -qb main outer; cd outer; git submodule -q add ../repo inner; git commit -qm outer; cd ..
          for name in repo outer; do git clone -q --bare $name www/$name; git -C www/$name update-server-info; done
          """)
      try await scratch.serving("exec python3 -um http.server -b 127.0.0.1 -d www 0") { url in
        try await scratch.fetch(source: "git::\(url)/outer")
        #expect(try scratch.text("local/inner/app-1/f") == "two\n")
      }
    }
  }

  @Test func theAuthorityOfTheEnvironmentIsTrusted() async throws {
    try await Scratch.with([:]) { scratch in
      var subject = CertificateSubject(commonName: "ca", days: 2, now: Int(Clock.realtimeNanoseconds / 1_000_000_000))
      let authority = try CertificateAndKey.authority(subject)
      (subject.commonName, subject.addresses) = ("server", [[127, 0, 0, 1]])
      let own = try authority.issue(subject, isServer: true, isClient: false)
      try Files.replace(scratch.folder + "/ca.pem", with: authority.certificate)
      try Files.replace(scratch.folder + "/own.pem", with: own.certificate + own.key)
      try await scratch.shell(
        Self.repository + "\ngit clone -q --bare repo www/repo; git -C www/repo update-server-info")
      let server = """
        cd www; exec python3 -uc 'import http.server as h, ssl
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER); tls.load_cert_chain("../own.pem")
        server = h.HTTPServer(("127.0.0.1", 0), h.SimpleHTTPRequestHandler)
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        print("http://127.0.0.1:%d" % server.server_port); server.serve_forever()'
        """
      try await scratch.serving(server) { url in
        let source = "git::https\(url.dropFirst(4))/repo"
        await expectFailure("certificate") { try await scratch.fetch(source: source) }
        var limits = ArtifactLimits()
        limits.environment = ["SSL_CERT_FILE": scratch.folder + "/ca.pem"]
        try await scratch.fetch(source: source, limits: limits)
        #expect(try scratch.text("local/app-1/f") == "two\n")
      }
    }
  }

  /// A script stands in for ssh and reports what it finds.
  @Test(.enabled(if: geteuid() == 0 && Landlock.version != nil, "needs root and Landlock"))
  func sshGetsTheKeyInAConfinedProcess() async throws {
    try await Scratch.with([:]) { scratch in
      let outside = try TemporaryFolder(in: "/var/tmp", permissions: 0o755)
      let readable = outside.file("readable")
      try Files.replace(readable, with: Array("visible".utf8), permissions: 0o644)
      var limits = ArtifactLimits()
      limits.environment = [
        "GIT_SSH_VARIANT": "ssh",
        "GIT_SSH_COMMAND":
          "report() { while [ $1 != -i ]; do shift; done; echo uid $(id -u) $(cat $2 \(readable) 2>/dev/null) end >&2; }; report",
      ]
      let options = ["sshkey": Base64.text(Array("the key".utf8))]
      await expectFailure("uid 65534 the key end") {
        try await scratch.fetch(source: "git@127.0.0.1:repo", options: options, limits: limits)
      }
      limits.environment["GIT_SSH_COMMAND"] = "sleep 600; :"
      limits.gitTimeout = .milliseconds(300)
      await expectFailure("git_timeout") { try await scratch.fetch(source: "git@127.0.0.1:repo", limits: limits) }
    }
  }
}
