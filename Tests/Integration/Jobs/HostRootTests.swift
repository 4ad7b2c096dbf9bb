import Codec
import Linux
import TestKit
import Testing

/// What `exec` tasks and their host see of each other, on a host whose root is the test's own.
@Suite(.enabled(if: isRoot, needsRoot)) struct HostRootTests {
  private struct OwnHost {
    let scratch: Scratch
    let enter: [String]

    init(_ scratch: Scratch) async throws {
      let script = "\(Programs.packageFolder)/Tests/Support/OwnRoot/enter.sh \(try Programs.path("serai"))"
      let process = try scratch.launch(
        "/usr/bin/unshare", ["-m", "sh", "-ec", "cd \(scratch.folder); exec sh \(script)"])
      try await until("the host is up") { Files.exists(scratch.folder + "/up") }

      self.scratch = scratch
      enter = ["/usr/bin/nsenter", "-m", "-t", "\(process.pid)"]
    }

    @discardableResult
    func shell(_ script: String) async throws -> String {
      let outcome = try await scratch.run(enter[0], Array(enter.dropFirst()) + ["sh", "-ec", script])
      try #require(outcome.code == 0, "\(outcome)")
      return outcome.output
    }

    func agent(_ role: Agent.Role = .both, data: String = "/var/lib/serai", settings: String = "") async throws -> Agent
    {
      let agent = try Agent(
        scratch, role, label: "\(role)", clientSettings: "options = { \"user.denylist\" = \"\" }\n\(settings)",
        dataFolder: data,
        ownCgroup: true,
        environment: ["TMPDIR": "/tmp"], launcher: enter)
      try await agent.start()
      return agent
    }

    /// A line for each mount and each file, which begins with its path.
    func state() async throws -> Set<Substring> {
      let text = try await shell(
        """
        findmnt -rn -o TARGET,ID,OPTIONS
        find /run /dev/shm -mindepth 1 -printf '%p %y\\n'
        find \(scratch.folder)/host -printf '/%P %y %i %n %s %C@\\n'
        """)
      return Set(text.split(separator: "\n"))
    }
  }

  private func output(_ agent: Agent, _ name: String, _ script: String, task: String = "", config: String = "")
    async throws -> String
  {
    let job = shellJob(name, type: "batch", script: "exec 2>/dev/null\n\(script)\ntrue", task: task)
    return try await agent.output(ofBatchJob: name, job.replacing("command =", with: config + "\ncommand ="))
  }

  @Test(arguments: [false, true]) func theHostIsLeftAsItWas(isDevelopment: Bool) async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      try await host.shell("mkdir /var/lib/serai; cp /bin/echo /usr/local/bin/say")
      let before = try await host.state()

      let agent = isDevelopment ? try await host.agent(.development, data: "") : try await host.agent()
      for user in ["nobody", "root"] {
        #expect(try await output(agent, user, "/usr/local/bin/say hello", task: "user = \"\(user)\"") == "hello\n")
        try await agent.succeeds("job", "stop", "-purge", "-detach", user)
      }
      try await until("the allocations are collected") {
        try await host.shell("ls -d /var/lib/serai/alloc/* /tmp/*/alloc/* 2>/dev/null || true").isEmpty
      }
      _ = try await agent.terminate()

      // The manual lists these.
      let memory = ["secrets", "tasks", "plugins"].map { "/run/serai-\($0)-0 d" } + ["/run/serai-cni.lock f"]
      let allowed = isDevelopment ? ["/tmp d"] : memory + ["/var/lib/serai d", "/var/lib/serai/"]
      let changes = try await host.state().symmetricDifference(before)
      let unexpected = changes.filter { line in !allowed.contains { line.hasPrefix($0) } }
      #expect(!changes.isEmpty)
      #expect(unexpected == [])
      #expect(!changes.contains { $0.contains("/copies/") })
    }
  }

  @Test func aDevelopmentAgentLeavesWhatAnotherClientShares() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      let development = try await host.agent(.development, data: "")
      #expect(try await output(try await host.agent(), "other", "echo hello") == "hello\n")
      try await host.shell("mkdir -pm 700 /run/serai-plugins-0")

      _ = try await development.terminate()
      try await host.shell("test -d /run/serai-plugins-0")
    }
  }

  @Test func aBindKeepsPrivateFilesAndEndpointsClosed() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      try await host.shell(
        """
        cd /usr/local; for name in all root daemon; do echo $name >$name; done; chmod 600 root daemon; chown daemon daemon
        mkfifo -m 666 foreign.fifo own.fifo; mkdir -p /usr/share/rpm; touch /usr/share/rpm/lock
        for name in foreign own; do python3 -BSc "import _socket; _socket.socket(1).bind('$name.socket')"; done
        chmod 666 *.socket; chgrp nogroup own.*
        """)
      let agent = try await host.agent()

      // Nothing listens, so ECONNREFUSED (111) means that the kernel would have connected, and EACCES (13) that it would not.
      let endpoints = """
        cd /usr/local; stat -c %u all; ls /usr/share/rpm
        for name in foreign own; do
          python3 -Sc "import _socket; print(_socket.socket(1).connect_ex('$name.socket'))"
          (: <>$name.fifo) && echo $name
        done
        """
      #expect(try await output(agent, "endpoints", endpoints) == "0\n13\n111\nown\n")

      let read = "cd /usr/local; stat -f -c %T . | grep overlay; cat all root daemon; touch new && echo written"
      let readOnly = "readonly_root = true"
      let accounts = "template {\n data = \"nobody:x:1:1::/:/bin/sh\"\n destination = \"etc/passwd\"\n}"
      #expect(try await output(agent, "nobody", read) == "all\n")
      #expect(try await output(agent, "renumbered", "id -u; " + read, task: accounts) == "1\nall\n")
      #expect(try await output(agent, "root", read, task: "user = \"root\"", config: readOnly) == "all\n")
      #expect(try await output(agent, "daemon", read, task: "user = \"daemon\"", config: readOnly) == "all\ndaemon\n")
      let writable = "writable_dirs = [\"/usr/local\"]"
      #expect(try await output(agent, "plain", read, task: "user = \"root\"") == "all\n")
      for user in ["root", "nobody"] {
        let seen = try await output(agent, user + "-writes", read, task: "user = \"\(user)\"", config: writable)
        #expect(seen == "overlayfs\nall\nwritten\n")
      }
      try await host.shell("test ! -e /usr/local/new; mkdir -m 700 /usr/local/closed; echo key >/usr/local/closed/key")

      let closed =
        "userns = \"host\"\ncap_add = [\"kill\"]\nwritable_dirs = [\"/usr/local/closed\", \"/usr/local/bin\"]"
      let both = "cat /usr/local/closed/key; touch /usr/local/bin/new && echo written"
      #expect(try await output(agent, "closed", both, config: closed) == "written\n")
    }
  }

  /// With the host's ids /etc is a snapshot, in which only the job's and the resolver's files change.
  @Test(arguments: ["auto", "host"]) func theFilesOfJobAndHostStayLiveInOneDirectory(ids: String) async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      let change = """
        cd /etc; mkdir -p app /run/manager; for name in other app/other /run/manager/resolv.conf; do
          echo nameserver 127.0.0.$n >$name.new; mv $name.new $name
        done
        ln -sf /run/manager/resolv.conf resolv.conf
        """
      try await host.shell("n=1; " + change)
      let agent = try await host.agent()
      try await agent.succeeds("var", "put", "nomad/jobs/app", "n=1")

      let templates = ["etc/own", "etc/app/own", "etc/new/own", "bin/own"].map { path in
        """
        template {
          data        = "{{ with nomadVar \\"nomad/jobs/app\\" }}own {{ .n }}{{ end }}\\n"
          destination = "\(path)"
          change_mode = "noop"
        }

        """
      }
      let job = shellJob("app", script: "exec sleep 987", task: templates.joined())
      try await agent.submit("app", job.replacing("command =", with: "userns = \"\(ids)\"\ncommand ="))
      let running = try await agent.allocation(of: "app", being: "running")

      func versions() async throws -> String {
        let script = "cd /etc; cat own app/own new/own /bin/own resolv.conf other app/other"
        let text = try await agent.succeeds("alloc", "exec", "-i=false", running.id, "/bin/sh", "-c", script)
        return String(text.split(separator: "\n").compactMap(\.last))
      }
      #expect(try await versions() == "1111111")

      try await host.shell("n=2; " + change)
      try await agent.succeeds("var", "put", "-force", "nomad/jobs/app", "n=2")
      try await until("the task sees the changes") { try await versions() == (ids == "host" ? "2222211" : "2222222") }
    }
  }

  @Test func anAssembledDirectoryFollowsTheHostsNames() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      try await host.shell(
        """
        cd /etc; mkdir purged moved gone app volume copy; mkdir -m 700 closed
        ln -s /usr/share/zoneinfo/0 localtime; echo own >copy/file
        """)
      let agent = try await host.agent()

      let templates = ["etc/own", "etc/app/own", "etc/closed/own"].map { path in
        "template {\n data = \"own\\n\"\n destination = \"\(path)\"\n}\n"
      }
      let config =
        "writable_dirs = [\"/etc/copy\"]\nmount {\n type = \"tmpfs\"\n target = \"/etc/volume\"\n}\ncommand ="
      let job = shellJob("app", script: "exec sleep 987", task: templates.joined())
      try await agent.submit("app", job.replacing("command =", with: config))
      let running = try await agent.allocation(of: "app", being: "running")
      func seen(_ script: String) async throws -> String {
        try await agent.serai("alloc", "exec", "-i=false", running.id, "/bin/sh", "-c", "cd /etc; " + script).output
      }

      for version in [1, 2] {
        if version == 2 { try await agent.kill() }
        try await host.shell(
          """
          cd /etc; n=\(version); rm -rf purged gone volume copy; mv moved moved.$n; mkdir purged moved new$n volume copy
          for name in purged/file moved/file new$n/file app/new$n closed/new own app/own copy/file; do echo $n >$name; done
          ln -sfn /usr/share/zoneinfo/$n localtime
          """)
        if version == 2 { try await agent.start() }

        let script =
          "test ! -e gone && cat purged/file moved/file new\(version)/file app/new\(version) && readlink localtime"
        let expected = String(repeating: "\(version)\n", count: 4) + "/usr/share/zoneinfo/\(version)\n"
        try await until("the task has the host's names") { try await seen(script) == expected }

        // What is the job's stays, a closed directory tells nothing, and the task still cannot write.
        let rest = "cat own app/own copy/file; ls closed; stat -f -c %T volume; touch new 2>/dev/null || echo refused"
        #expect(try await seen(rest) == "own\nown\nown\nown\ntmpfs\nrefused\n")
      }
    }
  }

  @Test func aRestartOutlastsTheReplacementOfItsProgram() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      let install = "printf '#!/bin/sh\\nexec sleep 987' >/tmp/app; install /tmp/app /usr/local/bin"
      try await host.shell(install)
      let agent = try await host.agent()

      let policy = "restart {\n attempts = 100\n delay = \"200ms\"\n}"
      let job = shellJob("app", script: "", group: policy).replacing("/bin/sh", with: "/usr/local/bin/app")
      try await agent.submit("app", job)
      let running = try await agent.allocation(of: "app", being: "running")
      func messages() async throws -> [String] { try await agent.allocations(of: "app").flatMap(\.task.messages) }

      try await host.shell("rm /usr/local/bin/app")
      _ = try await agent.serai("alloc", "restart", running.id)
      try await until("the start fails") { try await messages().joined().contains("ENOENT") }
      try await host.shell(install)
      #expect(try await agent.allocation(of: "app", being: "running").id == running.id)

      // A program that has never been there is not waited for.
      try await agent.submit(
        "typo", shellJob("typo", script: "", group: policy).replacing("/bin/sh", with: "/bin/typo"))
      _ = try await agent.allocation(of: "typo", being: "failed")
    }
  }

  /// Debian links a runtime's configuration into /etc.
  @Test(.enabled(if: Files.exists("/etc/java-17-openjdk"), "needs Debian's JDK 17"), arguments: [false, true])
  func aSystemJobsJVMOutlivesThePurgeOfJava(isNarrowed: Bool) async throws {
    let source = """
      public class Late {
        public static void main(String[] arguments) throws Exception {
          while (!new java.io.File("/alloc/go").exists()) Thread.sleep(50);
          System.out.println(javax.crypto.Cipher.getInstance("AES").getAlgorithm());
          Thread.sleep(900000);
        }
      }
      """
    let job = """
      job "app" {
        type = "system"
        task "app" {
          driver = "java"
          config {
            class        = "Late"
            class_path   = "/usr/local"
            java_version = "17"
            \(isNarrowed ? "chroot_env = [\"/bin\", \"/lib\", \"/lib64\", \"/usr\"]" : "")
          }
        }
      }
      """

    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      try await scratch.shell("cp -a /etc/java-17-openjdk host/etc")
      try await scratch.shell("javac --release 17 -d host/usr/local \(try scratch.write("Late.java", source))")
      let agent = try await host.agent()
      try await agent.submit("app", job)
      let running = try await agent.allocation(of: "app", being: "running")

      // A new agent looks for runtimes at once.
      try await agent.kill()
      try await host.shell("rm -r /etc/java-17-openjdk; mount -t tmpfs empty /usr/lib/jvm")
      try await agent.start()
      try await until("the servers know") {
        try await agent.succeeds("node", "status", "-self", "-verbose").contains("no Java runtime")
      }
      #expect(try await output(agent, "later", "echo done") == "done\n")

      try await host.shell("touch /var/lib/serai/alloc/\(running.id)/alloc/go")
      try await until("the JVM has a cipher") { try await agent.log(running, "app") == "AES\n" }
      #expect(try await agent.allocations(of: "app").map { $0.json["DesiredStatus"]?.stringValue } == ["run"])
    }
  }

  @Test func aJobNarrowsItsRootAndIsToldHowToWrite() async throws {
    try await Scratch.with { scratch in
      let agent = try await OwnHost(scratch).agent()
      let narrow = "chroot_env = [\"/bin\", \"/lib\", \"/lib64\", \"/usr\", \"/var\"]"
      #expect(try await output(agent, "all", "ls /etc/hosts /var/lib") == "/etc/hosts\n")
      #expect(try await output(agent, "narrow", "ls -d /etc/hosts /var/lib /usr", config: narrow) == "/usr\n")
      #expect(try await output(agent, "daemon", "id -u", task: "user = \"daemon\"", config: narrow) == "1\n")

      let parts = "chroot_env = [\"/bin\", \"/lib\", \"/lib64\", \"/usr/local\"]"
      #expect(try await output(agent, "parts", "ls /usr", config: parts) == "local\n")

      try await agent.submit("writer", shellJob("writer", type: "batch", script: "touch /usr/local/new"))
      try await until("the option is named") {
        try await agent.allocations(of: "writer").contains { $0.task.messages.joined().contains("writable_dirs") }
      }
    }
  }

  @Test func theHostsLinksLeadToTheJobsFilesAndMounts() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      try await host.shell(
        """
        cd /usr/local; mkdir -p 7/data; echo host >7.conf
        ln -s 7 stable; ln -s stable current; ln -s 7.conf app.conf; ln -s loop loop
        """)
      let template = "template {\n data = \"own\"\n destination = \"usr/local/7.conf\"\n}"
      let mount = "mount {\n type = \"tmpfs\"\n target = \"/usr/local/7/data\"\n}"

      let script = "cd /usr/local; stat -f -c %T current/data; cat app.conf"
      #expect(try await output(try await host.agent(), "app", script, task: template, config: mount) == "tmpfs\nown")
    }
  }

  @Test func aRunningTaskDoesNotSeeANewDropInOfTheAgent() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      try await host.shell("mkdir -p /etc/systemd/system")
      let agent = try await host.agent()
      try await agent.submit("app", shellJob("app", script: "exec sleep 987"))
      let running = try await agent.allocation(of: "app", being: "running")

      try await host.shell(
        "cd /etc/systemd; mkdir system/serai.service.d; touch system/serai.service.d/proxy.conf open")
      let script = "find /etc/systemd -type f"
      let seen = try await agent.succeeds("alloc", "exec", "-i=false", running.id, "/bin/sh", "-c", script)
      #expect(seen == "/etc/systemd/open\n")
    }
  }

  @Test func aRunningProgramIsBusyOnTheHost() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      try await host.shell("cp /bin/sleep /usr/local/bin/app")
      let agent = try await host.agent()

      try await agent.submit("app", shellJob("app", script: "exec /usr/local/bin/app 987"))
      try await until("the program runs") {
        HostProcess.tasks(cgroup: agent.cgroup).contains { $0.arguments.last == "987" }
      }
      #expect(try await host.shell("cp /bin/true /usr/local/bin/app 2>&1 || true").contains("Text file busy"))
    }
  }

  @Test func onlyTheAgentsPartsOfTheDataDirectoryAreHiddenInEveryForm() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      try await host.shell("mkdir /usr/local/data /var/lib/serai; mount --bind /usr/local/data /var/lib/serai")
      try await host.shell("cd /var/lib/serai; echo data >note; mkdir -p audit/old host_volumes/old")
      let agent = try await host.agent()

      // Only root could list some of these directories, but anybody could enter an allocation's.
      let script = """
        cd /usr/local; cat data/note; find data/alloc data/audit data/client data/host_volumes data/server -mindepth 1
        ls -d data/alloc/$NOMAD_ALLOC_ID; touch new && echo written
        """
      let root = "user = \"root\"\n"
      let template = "template {\n data = \"own\"\n destination = \"usr/own\"\n}"
      #expect(try await output(agent, "bind", script) == "data\n")
      let writable = "writable_dirs = [\"/usr/local\", \"/usr/local/data/alloc\"]"
      #expect(try await output(agent, "overlay", script, task: root, config: writable) == "data\nwritten\n")
      #expect(try await output(agent, "host", script, task: root, config: "userns = \"host\"") == "data\nwritten\n")
      #expect(
        try await output(agent, "files", script + "; ls /.host-usr/local/data/alloc; cat /usr/own", task: template)
          == "data\nown")

      // The job's files lie inside the host's directory here, and that is too large for a snapshot.
      try await host.shell("cd /usr/local; echo key >key; chmod 600 key; truncate -s 5G large")
      let nested = root + template
      #expect(try await output(agent, "writer", script, task: nested, config: "userns = \"host\"") == "data\nwritten\n")
      let read = script + "; cat key ../own"
      #expect(try await output(agent, "reader", read, task: nested, config: "readonly_root = true") == "data\nown")
    }
  }

  @Test func dynamicVolumesAreHiddenOutsideTheDataDirectoryToo() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      try await host.shell("cd /usr/local; mkdir -p volumes/database shared/files")
      let agent = try await host.agent(settings: "host_volumes_dir = \"/usr/local/volumes\"")

      let listed = try await output(agent, "reader", "cd /usr/local; find volumes shared -mindepth 1; true")
      #expect(listed == "shared/files\n")
    }
  }

  @Test func oldStoresGoWhenNoAgentHoldsThem() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      let agent = try await host.agent()
      _ = try await agent.terminate()
      try await host.shell(
        """
        for path in /var/lib/serai-snapshots/a-1 /var/lib/serai-snapshots/b-2 /var/lib/serai/client/snapshots/c-3; do
          mkdir -p $path/files $path/users; touch $path/manifest; ln /etc/hosts $path/files
        done
        """)
      let store = scratch.folder + "/host/var/lib/serai-snapshots"

      let lock = try FileDescriptor.open(store + "/a-1", [.readOnly, .directory])
      try lock.lock(exclusive: false)
      try await agent.start()
      try await until("the unused snapshots are gone") { try FileStatus.of(store + "/a-1/files/hosts").links == 2 }

      _ = consume lock
      try await until("the store is gone") { !Files.exists(store) }
    }
  }

  @Test func anOldStoreKeepsWhatTheTaskOfAStoppedAgentUsesByAnotherPath() async throws {
    try await Scratch.with { scratch in
      let host = try await OwnHost(scratch)
      let agent = try await host.agent()
      let job = shellJob("app", script: "exec sleep 987")
      try await agent.submit("app", job.replacing("command =", with: "userns = \"host\"\ncommand ="))
      _ = try await agent.allocation(of: "app", being: "running")
      try await agent.kill()

      let store = "/var/lib/serai-snapshots"
      try await host.shell("mkdir \(store); mount --bind /var/lib/serai/client/copies \(store)")
      _ = try await host.agent(.development, data: "")

      // The second goes in a later round than the first, so by then every snapshot has been looked at.
      for unused in ["\(store)/a-1", "\(store)/b-2"] {
        try await host.shell("mkdir -p \(unused)/files")
        try await until("an unused snapshot is gone") { try await host.shell("ls -d \(unused) || true").isEmpty }
      }
      try await host.shell("test -s \(store)/configuration.*/files/passwd")
    }
  }
}
