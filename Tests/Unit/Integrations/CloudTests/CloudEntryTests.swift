import AWS
import Cloud
import TestKit
import Testing

@Suite(.timeLimit(.minutes(10))) struct CloudEntryTests {
  private let environment = CloudEnvironment(variables: ["PATH": "/usr/bin:/bin"])

  @Test(arguments: [
    ("provider=k8s", "provider=k8s: it is not supported"), ("tag_key=a", "must have provider="),
    ("provider=aws tag_key=a", "given together"), ("provider=aws tag_key=a tag_value=b tag=s3cret", "no option tag"),
    ("provider=aws tag_key=a tag_value=b addr_type=v4", "addr_type must be one of"),
    ("provider=aws tag_key=a tag_value=b ecs_family=f", "need service=ecs"),
    ("provider=aws tag_key=a tag_value=b port=65536", "port must be"),
    ("provider=aws secret_access_key=a s3cret", "word 3 is not key=value"),
    ("provider=aws secret_access_key=\"s3cret", "not closed"), ("provider=gce provider=aws", "given twice"),
    ("provider=gce tag_value=a zone_pattern=a)(", "no regular expression"), ("provider=azure", "give either"),
    ("provider=azure tag_name=a tag_value=b secret_access_key=s3cret", "needs tenant_id"), ("exec= ", "no program"),
  ]) func aBadEntryIsRefusedWithoutItsSecrets(entry: String, message: String) async {
    await expectFailure(message) { try JoinSource(entry, environment: environment) }
    #expect(!JoinSource.redacted("provider=azure secret_access_key=\"a s3cret\"").contains("s3cret"))
  }

  @Test func aProgramPrintsAddresses() async throws {
    func run(_ command: String) async throws -> [String] {
      try await JoinSource("exec=" + command, environment: environment).addresses(defaultPort: 7)
    }
    #expect(
      try await run(#"printf "%s\r\n" 192.0.2.1 '"a.example:9"' "::1 [::2]:8" 192.0.2.1"#)
        == ["192.0.2.1:7", "[::1]:7", "[::2]:8", "a.example:9"])
    await expectFailure("exit code 3: no login") { try await run("sh -c 'echo no login >&2; exit 3'") }
    await expectFailure("\"$HOME\", which is no address") { try await run("echo $HOME") }
    await expectFailure("no such executable") { try await run("/nonexistent s3cret") }
    #expect(JoinSource.redacted("exec=list -token s3cret") == "exec=list <redacted>")
  }

  @Test func malformedXMLIsRefused() {
    let document = Array(#"<?xml?><a b=">"><c/><!-- <d> --><e>&lt;&#xE9;<![CDATA[<f>]]></e></a>"#.utf8)
    #expect(XMLNode(parsing: document)?["e"] == "<é<f>")
    for length in document.indices { #expect(XMLNode(parsing: Array(document[..<length])) == nil) }
    let deep = String(repeating: "<a>", count: 100) + String(repeating: "</a>", count: 100)
    for text in ["<a></b>", "</a>", "<!DOCTYPE a><a/>", deep] { #expect(XMLNode(parsing: Array(text.utf8)) == nil) }
  }

  @Test(arguments: [#"<a b=">"><c/><!--d--><e>&#xE9;</e></a>"#, #"provider=gce tag_value="a\" b" zone_pattern='a.*'"#])
  func mutationsAreReadOrRefused(text: String) {
    var (random, accepted) = (SeededGenerator(seed: 36), 0)
    for _ in 0..<1000 {
      var bytes = Array(text.utf8)
      bytes[random.below(bytes.count)] =
        random.below(2) == 0 ? UInt8(random.below(256)) : bytes[random.below(bytes.count)]
      let entry = String(decoding: bytes, as: UTF8.self)
      if XMLNode(parsing: bytes) != nil || (try? JoinSource(entry, environment: environment)) != nil { accepted += 1 }
    }
    #expect((1..<1000).contains(accepted))
  }
}
