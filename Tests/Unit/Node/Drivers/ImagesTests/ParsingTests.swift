import Codec
import TestKit
import Testing

@testable import Images

@Suite struct ImageParsingTests {
  private static let sha: String = "sha256:" + String(repeating: "a", count: 64)

  @Test(arguments: [
    ("redis", "docker.io/library/redis:latest"), ("redis:7.2-alpine", "docker.io/library/redis:7.2-alpine"),
    ("hashicorp/http-echo", "docker.io/hashicorp/http-echo:latest"),
    ("index.docker.io/a", "docker.io/library/a:latest"),
    ("docker://ghcr.io/a/b__c/d--e:V_1", "ghcr.io/a/b__c/d--e:V_1"), ("localhost/a", "localhost/a:latest"),
    ("localhost:5000", "docker.io/library/localhost:5000"), ("https://Host:5000/a", "host:5000/a:latest"),
    ("[::1]:5000/a:1", "[::1]:5000/a:1"), ("a@\(sha)", "docker.io/library/a@\(sha)"),
    ("a:1@\(sha)", "docker.io/library/a:1@\(sha)"), ("Host/a", "HOST/a:latest"), ("host/a", "docker.io/host/a:latest"),
  ])
  func namesAreExpanded(text: String, full: String) throws {
    #expect(try ImageReference(parsing: text).description == full)
    #expect(try ImageReference(parsing: full) == ImageReference(parsing: text))
  }

  @Test(arguments: [
    "", "Redis", "a:", "a:-1", "a//b", "/a", "a/", "a/../b", "a..b/c", "a b", "a@sha256:12",
    "a@md5:\(String(repeating: "a", count: 32))",
    "h:99999/a", "h:/a", "u:p@h/a", "h.io/a?b", "a___b", "a/\u{301}b", String(repeating: "a", count: 256),
  ])
  func malformedNamesAreRefused(text: String) {
    #expect(throws: ImageError.self) { try ImageReference(parsing: text) }
  }

  @Test func archivesAreToldFromReferences() throws {
    #expect(try ImageSource(parsing: "oci-archive:local/a.tar") == .archive(path: "local/a.tar", name: nil))
    #expect(try ImageSource(parsing: "docker-archive:a.tar:app:1") == .archive(path: "a.tar", name: "app:1"))
    #expect(try ImageSource(parsing: "app:1") == .registry(ImageReference(parsing: "app:1")))
    #expect(throws: ImageError.self) { try ImageSource(parsing: "oci-archive:") }
  }

  @Test func mirrorsComeFirstAndOnlyListedHostsGetPlainHTTP() throws {
    var settings = RegistrySettings()
    settings.mirrors = ["docker.io": ["https://mirror.invalid/v2/hub/"]]
    settings.insecure = ["plain.invalid:5000", "10.1.0.0/16"]
    try settings.validate()
    func endpoints(_ name: String) throws -> [String] {
      try settings.endpoints(for: ImageReference(parsing: name)).map {
        "\($0.schemes.joined(separator: ",")) \($0.host) \($0.repository)"
      }
    }
    #expect(
      try endpoints("redis") == ["https mirror.invalid hub/library/redis", "https registry-1.docker.io library/redis"])
    for host in ["plain.invalid:5000", "10.1.2.3:80"] {
      #expect(try endpoints("\(host)/a") == ["https,http \(host) a"])
    }
    for host in ["localhost:1", "127.1.2.3", "[::1]:1"] {
      #expect(try endpoints("\(host)/a") == ["http,https \(host) a"])
    }
    for host in ["plain.invalid", "10.2.0.1", "127.0.0.1.invalid"] {
      #expect(try endpoints("\(host)/a") == ["https \(host) a"])
    }

    let remote = try #require(RegistryHost(parsing: "remote.invalid"))
    let local = try #require(RegistryHost(parsing: "127.0.0.1:1"))
    #expect(!settings.allowsPlainHTTP(to: local, for: remote) && !settings.allowsPlainHTTP(to: remote, for: local))
    settings.insecure = ["10.0.0.0/33"]
    #expect(throws: ImageError.self) { try settings.validate() }
  }

  @Test func challengesAndWaitsAreRead() throws {
    #expect(
      Challenge.all(in: #"Basic realm=x, Bearer Realm="https://a/t?x=1", scope="repository:a:pull,push",e="\"""#) == [
        Challenge(scheme: "basic", parameters: ["realm": "x"]),
        Challenge(
          scheme: "bearer", parameters: ["realm": "https://a/t?x=1", "scope": "repository:a:pull,push", "e": "\""]),
      ])
  }

  @Test(arguments: [
    "", "a:", "a:0", "a:+1", "a:65536", "a:1:2", "::1", "[::1", "[::1]x", "[::1]:", "[1.2.3.4]", "[a]", "a]", "u@a",
    "u:p@a", "a?b", "a#b", "a b", "\u{212A}",
  ])
  func malformedHostsAreRefusedAlsoInMirrors(_ host: String) {
    #expect(RegistryHost(parsing: host) == nil)
    var settings = RegistrySettings()
    settings.mirrors = ["docker.io": ["https://\(host)/x"]]
    #expect(throws: ImageError.self) { try settings.validate() }
  }

  @Test func hostsKeepTheirBracketsAndPorts() {
    let hosts = ["A.invalid:443", "[::1]", "[FD00::1]:5000", "127.0.0.2"].map { RegistryHost(parsing: $0) }
    #expect(hosts.map { $0?.description } == ["a.invalid:443", "[::1]", "[fd00::1]:5000", "127.0.0.2"])
    #expect(hosts.map { $0?.isLoopback } == [false, true, false, true])
  }

  @Test func anIndexYieldsTheBasicVariantOfThisPlatform() throws {
    func entry(_ size: Int64, _ system: String, _ architecture: String, _ variant: String = "") -> JSONValue {
      let platform: JSONValue = [
        "os": .string(system), "architecture": .string(architecture), "variant": .string(variant),
      ]
      return ["digest": .string(Self.sha), "size": .int(size), "platform": platform]
    }
    let index = ImageIndex([
      entry(1, "unknown", "unknown"), entry(2, "windows", "amd64"), entry(3, "linux", "amd64", "v3"),
      entry(4, "linux", "amd64"),
    ])
    #expect(try index.select(architecture: "amd64").size == 4)
    let error = #expect(throws: ImageError.self) { try index.select(architecture: "arm64") }
    #expect(error?.message.hasSuffix("linux/amd64, windows/amd64") == true)

    let arm: [JSONValue] = [entry(5, "linux", "arm", "v6"), entry(6, "linux", "arm", "v7"), entry(7, "linux", "amd64")]
    #expect(try ImageIndex(arm).select(architecture: "arm64").size == 6)
    let both = ImageIndex(arm + [entry(8, "linux", "arm64", "v9"), entry(9, "linux", "arm64", "v8")])
    #expect(try both.select(architecture: "arm64").size == 9)
  }

  @Test(arguments: [
    ("[", "not valid JSON"), (#"{"schemaVersion":1}"#, "schema version 2"),
    (#"{"schemaVersion":2,"config":{},"manifests":[]}"#, "either"),
    (#"{"schemaVersion":2,"config":{"digest":"sha256:../x","size":1}}"#, "digest"),
    (#"{"schemaVersion":2,"config":{"digest":"\#(sha)","size":-1}}"#, "size"),
    (#"{"schemaVersion":2,"config":{"digest":"\#(sha)","size":1,"mediaType":"helm"}}"#, "not a container image"),
  ])
  func malformedManifestsAreRefused(text: String, problem: String) async {
    await expectFailure(.refused, problem) { try ManifestDocument(parsing: Array(text.utf8)) }
  }

  @Test func aConfigurationIsRead() throws {
    let text = """
      {"os":"linux","rootfs":{"diff_ids":[]},"config":{"Entrypoint":null,"Cmd":"run","Env":["A=b"],"User":"1:2",
      "WorkingDir":"/w","StopSignal":"SIGQUIT","Volumes":{"/b":{},"/a":{}},"ExposedPorts":{"80/tcp":{}},"Labels":null}}
      """
    let found = try ConfigurationDocument(parsing: Array(text.utf8)).configuration
    #expect(found.entrypoint == [] && found.command == ["run"] && found.environment == ["A=b"] && found.user == "1:2")
    #expect(found.workingDirectory == "/w" && found.stopSignal == "SIGQUIT")
    #expect(found.volumes == ["/a", "/b"] && found.exposedPorts == ["80/tcp"])
  }

  @Test func theNodesFileHasKeysInAnyCaseAndSaysWhereItIsBroken() throws {
    let folder = try TemporaryFolder()
    var settings = ImageStoreSettings()
    settings.authConfigFile = folder.file("config.json")
    func found(_ text: String) throws -> RegistryCredentials? {
      _ = try folder.write("config.json", text)
      let endpoint = try RegistrySettings().endpoints(for: ImageReference(parsing: "h.invalid/a"))[0]
      return try NodeCredentials(settings).credentials(for: endpoint)
    }
    #expect(try found(#"{"Auths": {"h.invalid": {"Auth": "Y2k6cHc="}}}"#)?.password == "pw")
    #expect(try found(#"{"AUTHS": {"h.invalid": {"identityToken": "t"}}}"#)?.identityToken == "t")
    #expect(try found("\n") == nil)
    for (text, place) in [
      ("{\n \"auths\": {\"é\": {\"auth\": secret}}}", "line 2, column 26"),
      ("{\u{201C}auths", "line 1, column 2: a curly quote"),
    ] {
      let error = "\(try #require(#expect(throws: ImageError.self) { try found(text) }))"
      #expect(error.contains(place) && !error.contains("secret"), "\(error)")
    }
  }

  @Test func theNodesFileIsMatchedByHostAndPath() throws {
    let file: JSONValue = [
      "auths": [
        "https://index.docker.io/v1/": ["auth": "aHViOnA6cQ=="], "h.invalid": ["username": "host", "password": "x"],
        "h.invalid/team": ["username": "team", "password": "x"],
      ]
    ]
    func found(_ name: String) throws -> RegistryCredentials? {
      let endpoint = try RegistrySettings().endpoints(for: ImageReference(parsing: name))[0]
      return try NodeCredentials(file: file, helper: nil).credentials(for: endpoint)
    }
    #expect(try found("redis") == RegistryCredentials(username: "hub", password: "p:q"))
    #expect(
      try ["h.invalid/team/a", "h.invalid/teams/a", "h.invalid:1/a"].map { try found($0)?.username } == [
        "team", "host", nil,
      ])
  }
}
