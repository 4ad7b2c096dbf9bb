import Glibc
import Isolation
import Linux
import Supervisor
import TestKit
import Testing

/// Tasks whose root is a stack of image layers. The layers are made by hand, so these tests also run in `make test-long NAME=v2`.
@Suite(.enabled(if: isRoot, needsRoot)) struct ImageRootTests {
  private struct Layers {
    let fixture: Fixture
    let client: SupervisorClient
    var folder: String { fixture.base + "/images" }

    /// Makes the layer `base` with a few of the host's programs, then runs `script` in the folder of the layers.
    init(_ fixture: Fixture, _ client: SupervisorClient, script: String = "") async throws {
      (self.fixture, self.client) = (fixture, client)
      let setUp: String = """
        set -e; mkdir -p \(folder)/base/bin \(folder)/base/etc; cd \(folder)
        programs=$(for name in sh cat chown grep id ls setpriv sleep stat tty timeout; do command -v $name; done)
        cp $programs base/bin
        cp -L --parents $(ldd $programs | grep -o '[[:space:]]/[^ ]*' | sort -u) base
        printf 'root:x:0:0::/root:/bin/sh\\napp:x:1000:1001::/home/app:/bin/sh\\n' > base/etc/passwd
        printf 'root:x:0:\\napp:x:1001:\\nstaff:x:50:app\\naudio:x:29:\\n' > base/etc/group
        \(script)
        """
      let spec = try fixture.task("layers", setUp) { $0 = .unconfined($0.command) }
      _ = try await client.start(spec)
      try #require(try await client.exit(of: spec.id).exitCode == 0, "\(fixture.log("layers", "stderr"))")
    }

    func spec(_ id: String, _ script: String, above: [String] = [], _ change: (inout Sandbox) -> Void) throws
      -> TaskSpec
    {
      try fixture.task(id, script) { sandbox in
        sandbox.root?.image = ImageRoot(layers: (["base"] + above).map { "\(folder)/\($0)" })
        (sandbox.user, sandbox.userNamespace) = ("0", UserNamespaceChecks.range)
        (sandbox.seccomp, sandbox.noNewPrivileges, sandbox.ambientCapabilities) = (.container, false, [])
        (sandbox.usesInit, sandbox.allowsForeignABI) = (false, true)
        change(&sandbox)
      }
    }

    /// The lines that a script prints.
    func run(
      _ id: String, _ script: String, above: [String] = [], _ change: (inout Sandbox) -> Void = { _ in }
    ) async throws -> [String] {
      let spec = try spec(id, script, above: above, change)
      _ = try await client.start(spec)
      let exit = try await client.exit(of: spec.id)
      #expect(exit.exitCode == 0, "\(id): \(fixture.log(id, "stderr"))")
      return fixture.log(id).split(separator: "\n").map(String.init)
    }
  }

  @Test func aDeepStackOfLayersIsMergedAndStaysUnchanged() async throws {
    try await withSupervisor { fixture, client in
      let layers = try await Layers(
        fixture, client,
        script: """
          mkdir $(seq 127); for n in $(seq 127); do echo $n > $n/top; done
          echo first > 1/kept; chown 1000:50 1/kept; echo x > 1/removed; mknod 64/removed c 0 0
          """)
      let lines = try await layers.run(
        "deep", "cat /top /kept; stat -c %u:%g /kept /; [ -e /removed ] || echo gone; echo changed > /kept; cat /kept",
        above: (1...127).map(String.init))
      #expect(lines == ["127", "first", "1000:50", "0:0", "gone", "changed"])
      #expect(try Files.readText(layers.folder + "/1/kept") == "first\n")
      #expect(try FileStatus.of(fixture.base + "/.layers/deep/upper/kept").uid == 1000)
    }
  }

  @Test func rootChangesOwnersAndBecomesAnotherUser() async throws {
    try await withSupervisor { fixture, client in
      let layers = try await Layers(fixture, client, script: "cp base/bin/id base/bin/suid; chmod 4755 base/bin/suid")
      let script: String = """
        read inside outside count < /proc/self/uid_map; echo $outside $$ $HOME
        : > /file; chown app:staff /file; stat -c %U:%G /file
        setpriv --reuid app --regid app --init-groups sh -c 'id -G > /dev/stdout; suid -u'
        """
      let first: String = "\(UserNamespaceChecks.range.firstID) 1 /root"
      #expect(try await layers.run("root", script) == [first, "app:staff", "1001 50", "0"])
      #expect(try await layers.run("locked", script) { $0.noNewPrivileges = true }.last == "1000")
      let users: [(String, String)] = [
        ("app", "1001 29 50"), ("app:staff", "50 29"), ("77", "0 29"), ("77:88", "88 29"),
      ]
      for (number, (user, groups)) in users.enumerated() {
        let lines = try await layers.run("user\(number)", "id -G; grep CapEff /proc/self/status") {
          $0.user = user
          $0.root?.image?.additionalGroups = ["audio"]
        }
        #expect(lines == [groups, "CapEff:\t0000000000000000"], "\(user)")
      }
    }
  }

  @Test func linksOfAnImageStayInsideItsRoot() async throws {
    try await withSupervisor { fixture, client in
      let outside: String = fixture.base + "/outside"
      let layers = try await Layers(
        fixture, client,
        script: """
          mkdir \(outside) data; echo mounted > data/file
          ln -s \(outside) base/absolute; ln -s ../../../../../../../..\(outside)/up base/relative
          ln -s /proc/sys base/kernel; ln -s loop base/loop; ln -s .. base/top
          """)
      let data: String = layers.folder + "/data"
      let lines = try await layers.run("links", "cat \(outside)/new/file \(outside)/up/file; pwd") {
        $0.mounts = [.bind(data, at: "/absolute/new"), .bind(data + "/file", at: "/relative/file")]
        $0.command.workingDirectory = "/absolute/work"
      }
      #expect(lines == ["mounted", "mounted", outside + "/work"])
      #expect(try FileDescriptor.open(outside, [.readOnly, .directory]).entries().isEmpty)
      for (name, advice) in [("kernel", "leads into /proc"), ("loop", "form a loop"), ("top", "the root itself")] {
        let spec = try layers.spec(name, "true") { $0.mounts = [.bind(data, at: "/" + name)] }
        let error = await #expect(throws: SupervisorError.self) { try await client.start(spec) }
        #expect(error?.message.contains(advice) == true, "\(String(describing: error))")
      }
    }
  }

  @Test func volumesStayWritableInAReadOnlyRootAndBeginWithTheImagesFiles() async throws {
    try await withSupervisor { fixture, client in
      let layers = try await Layers(
        fixture, client,
        script: "mkdir -p volume base/named/sub base/own; echo seed > base/named/sub/f; chown -R 1000 base/named")
      var named = Mount.bind(layers.folder + "/volume", at: "/named", hasTaskIDs: true)
      named.isFilledFromImage = true
      let script: String =
        "cat /named/sub/f; echo more > /named/sub/f; echo > /own/f && ! (echo > /f) && echo read-only"
      for (id, content) in [("first", "seed"), ("second", "more")] {
        let lines = try await layers.run(id, script) {
          $0.isRootReadOnly = true
          $0.mounts = [named, Mount(source: .rootPath("/own"), target: "/own")]
        }
        #expect(lines == [content, "read-only"])
      }
      #expect(try FileStatus.of(layers.folder + "/volume/sub/f").uid == 1000)
    }
  }

  @Test func theInitIsOpenToTheTaskAndHoldsNothingShared() async throws {
    try await withSupervisor { fixture, client in
      let layers = try await Layers(
        fixture, client, script: "echo '#!/absent' > base/bin/broken; chmod 755 base/bin/broken")
      let script: String = "echo $(ls /proc/1/fd) > /proc/1/fd/1; chmod 0 /proc/1/exe; true"
      for name in ["first", "second"] {
        #expect(try await layers.run(name, script) { ($0.usesInit, $0.userNamespace) = (true, nil) } == ["0 1 2"])
      }
      let killed = try layers.spec("killed", "kill -9 $$") { $0.usesInit = true }
      _ = try await client.start(killed)
      #expect(try await client.exit(of: killed.id).exitCode == 137)
      let broken = try layers.spec("broken", "") { ($0.usesInit, $0.command.name) = (true, "/bin/broken") }
      let error = await #expect(throws: SupervisorError.self) { try await client.start(broken) }
      #expect(error?.message.contains("/bin/broken") == true, "\(String(describing: error))")
    }
  }

  @Test func theLastOutputOfTasksThatEndWithoutASupervisorIsKept() async throws {
    try await withSupervisor { fixture, client in
      let layers = try await Layers(fixture, client)
      func script(_ folder: String) -> String {
        "echo first; until [ -e \(folder)/go ]; do sleep 0.02; done; echo last; echo why >&2; exit 3"
      }
      let specs: [String: TaskSpec] = [
        "init": try fixture.task("init", "sleep 1000 & " + script("/local")),
        "raw": try fixture.task("raw", script(fixture.base + "/raw/local")) { $0 = .unconfined($0.command) },
        "image": try layers.spec("image", script("/local")) {
          $0.usesInit = true
          $0.mounts = [.bind(fixture.base + "/image/local", at: "/local")]
        },
        "tty": try layers.spec("tty", script("/local")) {
          $0.root?.image?.hasTerminal = true
          $0.mounts = [.bind(fixture.base + "/tty/local", at: "/local")]
        },
      ]
      for (name, spec) in specs {
        _ = try await client.start(spec)
        try await until { fixture.log(name).hasPrefix("first") }
      }
      kill(client.pid, SIGKILL)
      try await until { !Files.exists("/proc/\(client.pid)") }
      let cgroups = try CgroupLayout.ofThisHost().driver
      for (name, spec) in specs {
        let recorded = RecordedCgroups(runtimeDirectory: fixture.launcher.runtimeDirectory)
        let group = try #require(try recorded.path(ofTask: spec.id))
        try Files.replace("\(fixture.base)/\(name)/local/go", with: [])
        try await until("\(name) has ended, and left nothing but its init") {
          try Files.read("\(fixture.launcher.runtimeDirectory)/tasks/\(spec.id)/status").contains { $0 != 0 }
            && cgroups.processes(group).count <= (name == "init" ? 1 : 0)
        }
      }
      let next = try await fixture.launcher.connect()
      for (name, spec) in specs {
        #expect(try await next.exit(of: spec.id).exitCode == 3, "\(name)")
        let expected = name == "tty" ? ["first\r\nlast\r\nwhy\r\n", ""] : ["first\nlast\n", "why\n"]
        #expect([fixture.log(name), fixture.log(name, "stderr")] == expected, "\(name)")
      }
      next.close()
    }
  }

  @Test func theStreamsCanBeATerminalAndInputCanStayOpen() async throws {
    try await withSupervisor { fixture, client in
      let layers = try await Layers(fixture, client)
      _ = try await layers.run("tty", "tty; echo error >&2; echo own > /dev/tty") { $0.root?.image?.hasTerminal = true }
      #expect(fixture.log("tty") == "/dev/pts/0\r\nerror\r\nown\r\n")
      let script: String = "timeout 0.2 cat; echo $?"
      #expect(try await layers.run("open", script) { $0.root?.image?.keepsInputOpen = true } == ["124"])
      #expect(try await layers.run("closed", "cat; echo $?") == ["0"])
    }
  }
}
