import Async
import Isolation
import Linux
import Supervisor
import TestKit
import Testing

/// What a running task sees after the host has changed a `chroot_env` directory.
@Suite(.enabled(if: isRoot, needsRoot)) struct RootRefreshTests {
  /// A task that has the fixture's `host` at /host, and runs the commands that it is sent in one shell.
  private struct Shell {
    let fixture: Fixture
    let name: String

    init(_ fixture: Fixture, _ client: SupervisorClient, name: String = "t", change: (inout Sandbox) -> Void)
      async throws
    {
      self.fixture = fixture
      self.name = name

      let loop: String = """
        while sleep 0.02; do
          if [ -e /local/in ]; then . /local/in > /local/out 2> /dev/null; rm -f /local/in; fi
        done
        """
      let spec: TaskSpec = try fixture.task(name, loop) {
        $0.root?.entries.append(ChrootEntry(fixture.base + "/host", "/host"))
        change(&$0)
      }
      _ = try await client.start(spec)
    }

    /// The words that a script prints.
    func run(_ script: String) async throws -> String {
      let local: String = "\(fixture.base)/\(name)/local"
      try Files.replace(local + "/in", with: Array(script.utf8), permissions: 0o644)
      try await until("the task has run \(script)") { !Files.exists(local + "/in") }
      return try Files.readText(local + "/out").split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }
  }

  /// Runs a script in the fixture's `host`, and refreshes. `put TEXT FILE…` replaces files as package managers do.
  private func onHost(_ fixture: Fixture, _ script: String) async throws {
    let whole: String = """
      umask 022; mkdir -p \(fixture.base)/host; cd \(fixture.base)/host
      put() { text=$1; shift; for file; do mkdir -p $(dirname $file); echo $text > $file.new; mv $file.new $file; done; }
      \(script)
      """
    let request = SpawnRequest(path: "/bin/sh", arguments: ["sh", "-ec", whole], environment: ["PATH=/usr/bin:/bin"])
    let result: ProgramResult = try await BlockingPool.shared.run { try request.run(timeout: .seconds(60)) }
    try #require(result.status.exitCode == 0, "\(String(decoding: result.errors, as: UTF8.self))")

    let problems: String = await BlockingPool.shared.run { fixture.launcher.refreshRoots() }
    #expect(problems == "")
  }

  @Test(arguments: [("nobody", false, false), ("root", false, false), ("nobody", true, true), ("root", true, false)])
  func itSeesWhatAHostProcessSees(user: String, hasOwnIDs: Bool, isReadOnly: Bool) async throws {
    try await withSupervisor { fixture, client in
      try await onHost(fixture, "put 1 read held removed tree/held tree/other; cp /bin/sleep program")
      let task = try await Shell(fixture, client) {
        $0.user = user
        $0.userNamespace = hasOwnIDs ? UserNamespaceChecks.range : nil
        $0.isRootReadOnly = isReadOnly
      }
      let look: String = "for file in read held tree/held tree/other added removed; do cat $file || echo none; done"
      let hold: String =
        "cd /host; exec 5< held 6< tree/held; ./program 600 & until [ /proc/$!/exe -ef program ]; do :; done"
      #expect(try await task.run("\(hold); \(look)") == "1 1 1 1 none 1")

      for version in ["2", "3"] {
        try await onHost(fixture, "rm -rf tree removed; put \(version) program read held tree/held tree/other added")
        let expected: String = String(repeating: version + " ", count: 6) + "none"
        #expect(try await task.run("head -c 2 program; \(look)") == expected)
        #expect(try await task.run("grep -c ' /host/' /proc/self/mountinfo") == "3", "replacements do not pile up")
      }

      #expect(try await task.run("cat <&5; exec 5<&-; kill $!; wait") == "1", "an open file stays the old one")
      try await onHost(fixture, "rm held")
      #expect(try await task.run("cat held || echo none") == "none")
    }
  }

  @Test func theFilesOfTheJobAndOfTheTaskStay() async throws {
    try await withSupervisor { fixture, client in
      let files: String = "plain written template deleted place/volume/file"
      try await onHost(fixture, "put 1 \(files); put job ../t/host/template; put volume ../volume/file")
      let task = try await Shell(fixture, client) {
        $0.user = "root"
        $0.userNamespace = UserNamespaceChecks.range
        $0.mounts = [.bind(fixture.base + "/volume", at: "/host/place/volume")]
      }
      _ = try await task.run(
        "cd /host; echo task > written; rm deleted; exec 5< plain 6< written 7< template 8< place/volume/file")

      try await onHost(fixture, "rm -r place; put 2 \(files)")
      #expect(try await task.run("echo more >> written; cat \(files)") == "2 task more job volume")
    }
  }

  @Test func aReplacementKeepsTheBoundariesOfTheRoot() async throws {
    try await withSupervisor { fixture, client in
      try await onHost(fixture, "put 1 public private")
      let task = try await Shell(fixture, client) {
        $0.user = "root"
        $0.userNamespace = UserNamespaceChecks.range
      }
      #expect(try await task.run("cd /host; exec 5< public 6< private; cat public private") == "1 1")

      try await onHost(fixture, "put 2 public private; chmod 600 private")
      let locked = OpenFile(try FileDescriptor.open(fixture.base + "/host/public"))
      try locked.descriptor.lock()

      #expect(try await task.run("flock -n public cat public; stat -c %u public") == "2 0")
      #expect(try await task.run("cat private || echo refused; echo 3 | tee public > /dev/null") == "refused")
      #expect(try locked.descriptor.readAll() == Array("2\n".utf8))
    }
  }

  @Test func overlaysThatWereMadeAheadAreRefreshedToo() async throws {
    try await withSupervisor { fixture, client in
      try await onHost(fixture, "put 1 file")
      var tasks: [Shell] = []
      for number: UInt32 in 0..<2 {
        let ids = UserNamespace(firstID: UserNamespaceChecks.range.firstID + number * IDRangePool.rangeSize)
        tasks.append(try await Shell(fixture, client, name: "t\(number)") { $0.userNamespace = ids })
        try await until("a spare child has its overlays") {
          guard let pid = try SpareTests().sparePID(fixture) else { return false }
          return (try? Files.readText("/proc/\(pid)/mountinfo"))?.contains("/ready/dev") == true
        }
      }
      for task in tasks { #expect(try await task.run("cat /host/file") == "1") }

      try await onHost(fixture, "put 2 file")
      for task in tasks { #expect(try await task.run("cat /host/file") == "2") }
    }
  }

  @Test(arguments: [false, true]) func anEntryThatIsASingleFileFollowsToo(hasOwnIDs: Bool) async throws {
    try await withSupervisor { fixture, client in
      try await onHost(fixture, "put 1 file; put job ../volume/file")
      let task = try await Shell(fixture, client) {
        $0.userNamespace = hasOwnIDs ? UserNamespaceChecks.range : nil
        $0.root?.entries += ["/single", "/covered"].map { ChrootEntry(fixture.base + "/host/file", $0) }
        $0.mounts = [.bind(fixture.base + "/volume/file", at: "/covered")]
      }

      for version in ["2", "3"] {
        try await onHost(fixture, "put \(version) file")
        #expect(try await task.run("cat /single /covered") == "\(version) job")
        #expect(try await task.run("grep -c ' /single ro' /proc/self/mountinfo") == "2", "replacements do not pile up")
      }
    }
  }

  @Test(arguments: [("nobody", false), ("nobody", true), ("root", true)])
  func aReplacementFollowsALaterChangeOfItsMode(user: String, hasOwnIDs: Bool) async throws {
    try await withSupervisor { fixture, client in
      try await onHost(fixture, "put 1 file tree/file")
      let task = try await Shell(fixture, client) {
        $0.user = user
        $0.userNamespace = hasOwnIDs ? UserNamespaceChecks.range : nil
      }
      let look: String = "for file in file tree/file; do cat $file || echo refused; done"
      #expect(try await task.run("cd /host; exec 5< file 6< tree/file; \(look)") == "1 1")

      try await onHost(fixture, "rm -r tree; put 2 file tree/file; chmod go= file tree")
      #expect(try await task.run(look) == "refused refused")

      try await onHost(fixture, "chmod go=rX file tree")
      #expect(try await task.run(look) == "2 2")
    }
  }

  @Test func anEntryThatWasMovedAsideStaysWhole() async throws {
    try await withSupervisor { fixture, client in
      try await onHost(fixture, "put 1 held other")
      let task = try await Shell(fixture, client) { _ in }
      _ = try await task.run("exec 5< /host/held")

      try await onHost(fixture, "cd ..; mv host old; put 2 host/held host/other")
      #expect(try await task.run("cat /host/held /host/other") == "1 1")
    }
  }
}
