import Linux
import Testing

/// What a root task can leave in a volume of the client's configuration.
@Suite(.enabled(if: isRoot, needsRoot)) struct SetuidVolumeTests {
  /// The second way sets the bit when it creates the file.
  private static let script: String = """
    cd /v; cp /bin/true changed; chmod 4755 changed; mkdir shared; chmod 2775 shared
    cp /bin/true grouped; chmod 2755 grouped
    python3 -c 'import os; os.write(os.open("created", os.O_CREAT | os.O_WRONLY, 0o4755), b"x")'
    """

  @Test(arguments: ["", "userns = \"host\""]) func theBitIsRefusedWhereTheHostsUsersCanGo(ids: String) async throws {
    try await Scratch.with { scratch in
      let paths = ["open": "\(scratch.folder)/open", "closed": "\(scratch.folder)/private/closed"]
      try Files.makeDirectories("\(scratch.folder)/private", permissions: 0o700)
      for path in paths.values { try Files.makeDirectories(path) }
      let volumes = paths.map { "host_volume \"\($0)\" { path = \"\($1)\" }\n" }.joined()
      let agent = try Agent(scratch, .development, clientSettings: volumes + "options = { \"user.denylist\" = \"\" }")
      try await agent.start()

      for (name, path) in paths {
        let job = shellJob(
          name, type: "batch", script: Self.script, group: "volume \"v\" {\ntype = \"host\"\nsource = \"\(name)\"\n}",
          task: "user = \"root\"\nvolume_mount {\nvolume = \"v\"\ndestination = \"/v\"\n}")
        try await agent.submit(name, job.replacing("command = ", with: ids + "\ncommand = "))
        let ended = try await agent.allocation(of: name, being: "complete")

        let isExposed = name == "open"
        #expect(ended.task.messages.joined().contains("cannot make set-user-id files") == isExposed)
        #expect(try FileStatus.of(path + "/changed").permissions == (isExposed ? 0o755 : 0o4755))
        #expect(try FileStatus.of(path + "/shared").permissions == 0o2775)
        #expect(try FileStatus.of(path + "/grouped").permissions == (isExposed ? 0o755 : 0o2755))
        if isExposed { #expect(try FileStatus.of(path + "/created").permissions == 0o755) }
      }
    }
  }
}
