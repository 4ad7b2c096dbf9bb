import Glibc
import Isolation
import IsolationAttempts
import Linux
import Supervisor
import TestKit
import Testing

/// Which of the host's files a task sees through its chroot entries.
@Suite(.enabled(if: isRoot, needsRoot)) struct HostFilesTests {
  /// Runs a test with a supervisor in a mount namespace of its own, after the shell commands that `prepare` returns.
  private func withOwnMounts(
    _ prepare: (Fixture) throws -> String, _ body: (Fixture, SupervisorClient) async throws -> Void
  ) async throws {
    let fixture = try Fixture()
    var client: SupervisorClient?
    do {
      let script = """
        #!/bin/sh -e
        [ -n "$INSIDE" ] || INSIDE=1 exec unshare -m "$0" "$@"
        cd \(fixture.base)
        \(try prepare(fixture))
        exec \(try Fixture.supervisorPath()) "$@"

        """
      var launcher = fixture.launcher
      launcher.executable = fixture.base + "/starter"
      try Files.replace(launcher.executable, with: Array(script.utf8), permissions: 0o755)
      let connected = try await launcher.connect()
      client = connected
      try await body(fixture, connected)
    } catch {
      Issue.record("\(error); supervisor log: \(fixture.supervisorLog)")
    }
    await fixture.cleanUp(client)
  }

  private func output(_ fixture: Fixture, _ client: SupervisorClient, _ spec: TaskSpec) async throws -> String {
    _ = try await client.start(spec)
    _ = try await client.exit(of: spec.id)
    let name = try #require(spec.logs).task
    return fixture.log(name) + fixture.log(name, "stderr")
  }

  @Test func withoutAnOverlayRootStillReadsNoPrivateFile() async throws {
    // A layer that lacks its upper directory makes the overlay fail.
    let files = "mkdir -p host .layers/a/host/work; echo open > host/open; echo key > host/key; chmod 600 host/key"
    try await withOwnMounts({ _ in files }) { fixture, client in
      let spec = try fixture.task("a", "exec 2>/dev/null; cd /host; cat open key; touch new || echo read-only") {
        $0.user = "root"
        $0.userNamespace = UserNamespaceChecks.range
        $0.root?.entries.append(ChrootEntry(fixture.base + "/host", "/host"))
      }
      #expect(try await output(fixture, client, spec) == "open\nread-only\n")
    }
  }

  @Test func mountsBelowAnEntryAreSeen() async throws {
    let mounts = """
      mkdir -p host/sub host/proc; echo hidden | tee host/file host/secret host/replaced > host/sub/covered
      echo bound > bound; echo secret > secret; chmod 600 secret
      mount --bind bound host/file; mount --bind bound host/replaced; mount --bind secret host/secret
      mount -t proc proc host/proc
      mount -t tmpfs -o mode=755 tmpfs host/sub; echo one > host/sub/file; mkdir host/sub/deep
      mount -t tmpfs -o mode=755 tmpfs host/sub/deep; echo two > host/sub/deep/file
      """
    try await withOwnMounts({ _ in mounts }) { fixture, client in
      for (name, user, hasOwnIDs) in [("a", "nobody", false), ("b", "nobody", true), ("c", "root", true)] {
        let spec = try fixture.task(
          name,
          """
          cat /host/file /host/sub/file /host/sub/deep/file /single /host/replaced /host/sub/own
          ls /host/proc; grep -s secret /host/secret
          { echo changed > /host/sub/file; echo changed > /host/file; } 2>/dev/null
          """
        ) {
          $0.user = user
          $0.userNamespace = hasOwnIDs ? UserNamespaceChecks.range : nil
          $0.root?.entries += [
            ChrootEntry(fixture.base + "/host", "/host"), ChrootEntry(fixture.base + "/host/file", "/single"),
          ]
        }
        try Files.makeDirectories("\(fixture.base)/\(name)/host/sub")
        for path in ["replaced", "sub/own"] {
          try Files.replace("\(fixture.base)/\(name)/host/\(path)", with: Array("job\n".utf8), permissions: 0o644)
        }
        #expect(try await output(fixture, client, spec) == "bound\none\ntwo\nbound\njob\njob\n", "\(name)")
      }
      #expect(try Files.readText("/proc/\(client.pid)/root\(fixture.base)/host/sub/file") == "one\n")
      #expect(try Files.readText(fixture.base + "/bound") == "bound\n")
    }
  }

  @Test func aLargeMountedFileIsSeenButItsInodeIsNotShared() async throws {
    let mounts = "mkdir host; : > host/large; yes | head -c 3000000 > large; mount --bind large host/large"
    try await withOwnMounts({ _ in mounts }) { fixture, client in
      let host = try FileDescriptor.open(fixture.base + "/large", [.writeOnly, .append])
      try host.lock()
      for (number, hasOwnIDs) in [false, true, true].enumerated() {
        let spec = try fixture.task("t\(number)", "flock -n /host/large cat /host/large | wc -c") {
          $0.userNamespace = hasOwnIDs ? UserNamespaceChecks.range : nil
          $0.root?.entries += [ChrootEntry(fixture.base + "/host", "/host")]
        }
        #expect(try await output(fixture, client, spec) == "\(3_000_000 + number)\n")
        try host.writeAll([10])
      }
    }
  }

  @Test func overlaysStayWhereIdmappedLayersAreRefused() async throws {
    func imitate(_ fixture: Fixture) throws -> String {
      let launcher: [String] = try OlderKernel.launcher("5.15", in: fixture.base)
      return "exec \(launcher.joined(separator: " ")) \(try Fixture.supervisorPath()) \"$@\""
    }
    try await withOwnMounts(imitate) { fixture, client in
      for user in ["nobody", "root"] {
        let spec = try fixture.task(
          user,
          """
          stat -f -c %T /usr /etc; read inside host count < /proc/self/uid_map; echo $host; cat /etc/own
          touch /etc/new 2>/dev/null && echo written; cat /etc/shadow 2>/dev/null
          """
        ) {
          $0.user = user
          $0.userNamespace = UserNamespaceChecks.range
        }
        try Files.makeDirectories("\(fixture.base)/\(user)/etc")
        try Files.replace("\(fixture.base)/\(user)/etc/own", with: Array("job\n".utf8), permissions: 0o644)
        let expected = "overlayfs\noverlayfs\n\(UserNamespaceChecks.range.firstID)\njob\n"
        #expect(try await output(fixture, client, spec) == expected + (user == "root" ? "written\n" : ""))
        let notes = try await client.list().first { $0.id == spec.id }?.notes ?? []
        #expect(notes.contains { $0.contains("refuses idmapped overlay layers") }, "\(notes)")
      }
    }
  }
}
