import Codec
import TestKit
import Testing

@testable import Agent

/// Configuration files are HCL 1. The expected values are what Nomad 1.11.3 shows in `/v1/agent/self`.
@Suite struct Version1Tests {
  private func meta(_ lines: String) throws -> [String: String] {
    try configuration(try parse("client {\n meta {\n\(lines)\n}\n}")).client.meta
  }

  @Test(arguments: [
    (#""${HOME}""#, "${HOME}"), (#""${foo("x\n")}""#, #"${foo("x\n")}"#), (#""$${x}""#, "${x}"),
    (#""%{ x""#, "%{ x"), (#""\x41\101\u00e9\t\"\\""#, "AAé\t\"\\"), ("1.50", "1.50"), ("0x10", "0x10"),
    ("-3", "-3"), ("true", "true"), ("<<EOT\n k\\n\nEOT", " k\\n\n"),
    ("<<-EOT\n    a ${x}\n      b\n    EOT", "a ${x}\n  b\n"),
  ])
  func valuesAreLiteral(text: String, value: String) throws {
    #expect(try meta("rack.name = \(text)") == ["rack.name": value])
  }

  @Test(arguments: [
    #"{"client": {"enabled": true, "servers": ["a", "b",],},}"#, #"{"client": {"enabled": true "servers": ["a" "b"]}}"#,
    #"{"client": {"enabled": true}, "client": {"servers": ["a", "b"]}}"#,
  ])
  func jsonTakesLooseCommasAndRepeatedBlocks(text: String) throws {
    let client = try configuration(try parse(text)).client
    #expect(client.enabled && client.servers == ["a", "b"])
  }

  @Test(arguments: [
    (#"{"region": "a",, "name": "b"}"#, "name of a property"), (#"{"region": "a", "region": "b"}"#, "set twice"),
    (#"{"client": {"enabled": true},"#, "ends inside of an object"),
  ])
  func brokenJSONIsRefused(text: String, words: String) { #expect(refusal(text).contains(words), "\(refusal(text))") }

  @Test(arguments: [
    ("client {\n meta {\n\u{A0}\u{A0}rack = \"a\"\n}\n}", 3, "no-break space (U+00A0"),
    ("client {\n meta {\n rack\u{A0}= \"a\"\n}\n}", 3, "no-break space (U+00A0"),
    ("client { meta { ra\u{200B}ck = \"a\" } }", 1, "invisible character (U+200B"),
    ("client { meta { \u{201C}rack\u{201D} = \"a\" } }", 1, "curly quote (U+201C"),
    ("client { meta { a\u{2013}b = \"a\" } }", 1, "typographic dash (U+2013"),
    ("\nregion = \u{2018}a\u{2019}", 2, "curly quote (U+2018"), ("region = \"a\u{201D}\n", 1, "curly quote (U+201D"),
    ("{\n\u{A0}\"region\": \"a\"}", 2, "no-break space (U+00A0"),
  ])
  func lookalikesAreNamedWithTheirPlace(text: String, line: Int, name: String) {
    let said = refusal(text)
    #expect(said.contains(name) && said.contains("agent.hcl line \(line)"), "\(said)")
  }

  @Test func lookalikesInTextAndOtherLettersInNamesStay() throws {
    #expect(try meta("größe = \"a\u{A0}\u{201C}b\u{201D}\" # \u{A0}") == ["größe": "a\u{A0}\u{201C}b\u{201D}"])
  }

  @Test func dottedKeysNeedNoQuotesInObjects() throws {
    let client = try configuration(try parse("client { options = { driver.raw_exec.enable = \"1\" a.b = 2 } }")).client
    #expect(client.options == ["driver.raw_exec.enable": "1", "a.b": "2"])
  }

  @Test func repeatedBlocksAreMerged() throws {
    let client = try configuration(
      try parse(
        """
        client { node_class = "one", servers = ["a"], reserved { cpu = 10 } meta { a = "1" } }
        client { node_pool = "two", servers = ["b"], reserved { memory = 20 } meta { b = "2" } }
        """)
    ).client
    #expect(client.nodeClass == "one" && client.nodePool == "two" && client.servers == ["a", "b"])
    #expect(client.reserved.cpu == 10 && client.reserved.memoryMB == 20 && client.meta == ["a": "1", "b": "2"])
  }

  @Test(arguments: [
    "\"client\" { \"enabled\" = true host_volume data { path = \"/srv\" } }",
    "client # comment\n/* another */ {\n enabled =\n 1\n host_volume { data { path = \"/srv\" } } }",
    "client { enabled = true host_volume { \"data\" = { path = \"/srv\" } } }",
    "client { enabled = true host_volume { other { path = \"/mnt\" } data = [{ path = \"/srv\" }] } }",
    "Client = { Enabled = \"true\", host_volume \"data\" { path = \"/srv\" }, }",
    "\u{FEFF}client {\r\n enabled = true\r\n host_volume \"data\" { path = \"/srv\" }\r\n}\r\n",
  ])
  func blocksHaveSeveralSpellings(text: String) throws {
    let client = try configuration(try parse(text)).client
    #expect(client.enabled && client.hostVolumes["data"]?.path == "/srv")
  }

  @Test func numbersMayBeHexadecimalOrOctal() throws {
    let ports = try configuration(try parse("ports { http = 0x1226 rpc = 011047 serf = \"4648\" }")).ports
    #expect(ports.http == 4646 && ports.rpc == 4647 && ports.serf == 4648)
  }

  @Test func stringsInJSONAreLiteral() throws {
    let client = try configuration(try parse(#"{"client": {"meta": {"home": "${HOME}"}}}"#)).client
    #expect(client.meta == ["home": "${HOME}"])
  }

  @Test func expressionsOfHCL2StillWork() throws {
    #expect(try configuration(try parse("ports {\n  http = 4000 + 1\n  rpc = null\n}")).ports.http == 4001)
  }

  @Test(arguments: [
    ("name = \"a\"\nname = \"b\"", "Argument set twice"), ("a.b = 1\nname = word", "Invalid value"),
    ("name = \"${x\"", "Unclosed string"), ("name = \"\\q\"", "Unknown escape"), ("/* ", "Unclosed comment"),
    ("client {", "Unclosed block"), ("}", "Unexpected closing brace"), ("name = <<EOT\nx", "Unclosed heredoc"),
    ("a = [1 2]", "Expected a comma"), ("a = 0x", "Invalid number"), ("client { enabled = 2 }", "Wrong type"),
    ("a = " + String(repeating: "[", count: 10_000), "Nested too deeply"),
  ])
  func errorsNameTheirCause(text: String, message: String) {
    #expect(refusal(text).contains(message))
  }

  @Test func everyPrefixOfAFileIsParsedOrRefused() {
    let text = Array(
      "client { meta { a.b = \"${x}\\u00e9\\101\" c = <<-E\n x\n E\n d = [-0x1, {e = 1.5e+3}] } } /* */".utf8)
    for count in 0...text.count {
      #expect(!refusal(String(decoding: text[..<count], as: UTF8.self)).isEmpty, "data_dir is missing at least")
    }
  }

  @Test func verificationWithoutTLSIsRefusedUnlessTLSIsTurnedOffByName() throws {
    func file(_ options: String) -> String {
      "data_dir = \"/d\"\nclient { enabled = true }\n"
        + "tls { \(options) verify_server_hostname = true verify_https_client = true }"
    }
    for options in ["", "http = false", "rpc = false"] {
      #expect(refusal(file(options)).contains("tls.verify_https_client"), "\(options)")
    }

    let text = file("http = false rpc = false")
    #expect(refusal(text).isEmpty)
    let warnings = ConfigurationCheck.warnings(try configuration(try parse(text)))
    #expect(warnings.count == 2 && warnings[0].contains("tls.http") && warnings[1].contains("tls.rpc"))
  }

  @Test func validationDoesNotLookAtThisHost() throws {
    let folder = try TemporaryFolder(files: [
      "agent.hcl": """
      data_dir  = "/d"
      bind_addr = "{{ GetInterfaceIP \\"absent7\\" }}"
      advertise { http = "{{ GetInterfaceIP \\"absent7\\" }}:4646" }
      client { enabled = true }
      """
    ])
    #expect(AgentCommand.validate([folder.path]) == 0)
    #expect(throws: ConfigurationError.self) { try AgentCommand.load(["config": [folder.path]], isDevelopment: false) }
  }
}
