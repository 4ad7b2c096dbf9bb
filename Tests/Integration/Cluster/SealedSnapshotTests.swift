import Codec
import Linux
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct SealedSnapshotTests {
  private func server(_ scratch: Scratch, _ label: String, settings: String = "") async throws -> Agent {
    let agent = try Agent(scratch, .server, label: label, serverSettings: settings)
    try await agent.start()
    return agent
  }

  @Test func oneFileAndItsPassphraseRestoreACluster() async throws {
    try await Scratch.with { scratch in
      let key = Blob([UInt8](repeating: 9, count: 32)).base64
      try Files.replace(scratch.folder + "/named.key", with: Array(key.utf8))
      let old = try await server(scratch, "old")
      try await old.succeeds("var", "put", "first", "word=one")
      try await old.succeeds("operator", "root", "keyring", "rotate")
      try await old.succeeds("var", "put", "second", "word=two")
      try await old.terminate()
      let named = try Agent(
        scratch, .server, label: "old", serverSettings: "variables_key_file = \"\(scratch.folder)/named.key\"")
      try await named.start()
      try await named.succeeds("var", "put", "third", "word=three")

      let file = scratch.folder + "/backup.snap"
      let short = try await named.serai(
        "operator", "snapshot", "save", "-passphrase-file", try scratch.write("short", "abc\n"), file)
      #expect(short.errors.contains("at least 8 bytes") && !Files.exists(file), "\(short)")
      let passphrase = try scratch.write("passphrase", "correct horse\n")
      try await named.succeeds("operator", "snapshot", "save", "-passphrase-file", passphrase, file)
      #expect(
        try await named.succeeds("operator", "snapshot", "inspect", "-passphrase-file", passphrase, file).contains(
          "= sealed"))
      let plain = scratch.folder + "/plain.snap"
      try await named.succeeds("operator", "snapshot", "save", plain)
      for path in [file, plain] { #expect(try !Files.read(path).contains([UInt8](repeating: 9, count: 32))) }
      #expect(try Files.read(plain).contains(Array("second".utf8)))
      #expect(try !Files.read(file).contains(Array("second".utf8)))
      try await named.terminate()

      let new = try await server(scratch, "new")
      let wrong = try await new.serai(
        "operator", "snapshot", "restore", "-passphrase-file", try scratch.write("wrong", "wrong horse"), file)
      #expect(wrong.code == 1 && wrong.errors.contains("does not open"), "\(wrong)")
      let without = try await new.serai("operator", "snapshot", "restore", file)
      #expect(without.code == 1 && without.errors.contains("is sealed: give its passphrase"), "\(without)")
      let partial = try await new.serai("operator", "snapshot", "restore", plain)
      #expect(partial.code == 1 && partial.errors.contains("1 of its variables"), "\(partial)")
      #expect(try await new.get("/v1/vars").arrayValue?.isEmpty == true)
      let forced = try await new.serai("operator", "snapshot", "restore", "-force", plain)
      #expect(forced.code == 0 && forced.errors.contains("1 of the variables can't be read"), "\(forced)")

      let windows = try scratch.write("windows", "\u{FEFF}correct horse\r\n")
      let with = try await new.serai("operator", "snapshot", "restore", "-passphrase-file", windows, file)
      #expect(with.code == 0 && with.errors.isEmpty, "\(with)")
      try await new.restart()
      for (path, word) in ["first": "one", "second": "two", "third": "three"] {
        #expect(try await new.get("/v1/var/\(path)")["Items"]?["word"]?.stringValue == word)
      }

      try await new.succeeds("operator", "snapshot", "redact", "-passphrase-file", passphrase, file)
      #expect(try await new.succeeds("operator", "snapshot", "inspect", file).contains("absent"))
    }
  }

  @Test(arguments: [false, true]) func aBackupTokenCanSealUnlessThatAddsKeys(hasKeyFile: Bool) async throws {
    try await Scratch.with { scratch in
      let key = scratch.folder + "/named.key"
      try Files.replace(key, with: Array(Blob([UInt8](repeating: 9, count: 32)).base64.utf8))
      let agent = try Agent(
        scratch, .server, settings: "acl { enabled = true }",
        serverSettings: hasKeyFile ? "variables_key_file = \"\(key)\"" : "")
      try await agent.start()
      let admin = try await Operator.bootstrapping(agent)
      try await admin.succeeds(
        "acl", "policy", "apply", "backup",
        try scratch.write("p.hcl", #"operator { capabilities = ["snapshot-save"] }"#))
      let token = try await admin.succeeds("acl", "token", "create", "-policy", "backup", "-t", "{{.SecretID}}")
      var backup = Operator(agent: agent, token: token.filter { !$0.isWhitespace })
      try await backup.succeeds("operator", "snapshot", "save", "plain.snap")
      backup.environment = ["SERAI_SNAPSHOT_PASSPHRASE": "correct horse"]
      if hasKeyFile {
        try await backup.expect("serai operator snapshot save sealed.snap", code: 1, says: "Permission denied")
        backup.token = admin.token
      }
      try await backup.succeeds("operator", "snapshot", "save", "sealed.snap")
      #expect(try await backup.succeeds("operator", "snapshot", "inspect", "sealed.snap").contains("= sealed"))
    }
  }

  @Test func aPlainSnapshotRestoresTheVariablesOnANewServer() async throws {
    try await Scratch.with { scratch in
      let old = try await server(scratch, "old")
      try await old.succeeds("var", "put", "secret", "word=one")
      let file = scratch.folder + "/backup.snap"
      try await old.succeeds("operator", "snapshot", "save", file)
      try await old.terminate()

      let new = try await server(scratch, "new")
      let restored = try await new.serai("operator", "snapshot", "restore", file)
      #expect(restored.code == 0 && restored.errors.isEmpty, "\(restored)")
      #expect(try await new.get("/v1/var/secret")["Items"]?["word"] == "one")
    }
  }
}
