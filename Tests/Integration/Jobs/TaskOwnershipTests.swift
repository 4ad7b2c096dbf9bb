import Codec
import HTTP
import Linux
import Testing

/// What a task may do with its own files, and what it inherits from its agent.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct TaskOwnershipTests {
  private static let once: String =
    "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}"

  /// Runs a script as a batch job and returns what it has printed on both streams.
  private func output(
    _ name: String, on agent: Agent, driver: String = "exec", user: String = "", config: String = "", task: String = "",
    script: String
  ) async throws -> String {
    let job = shellJob(
      name, type: "batch", script: script, driver: driver, group: Self.once, task: "user = \"\(user)\"\n\(task)")
    try await agent.submit(name, job.replacing("command = ", with: "\(config)\ncommand = "))
    let allocation = try await agent.allocation(of: name, "it has ended") {
      ["complete", "failed"].contains($0.status)
    }
    #expect(allocation.status == "complete", "\(name): \(allocation.task.messages)")
    return try await agent.log(allocation, name) + agent.log(allocation, name, "stderr")
  }

  private func template(_ destination: String, _ more: String = "") -> String {
    "template {\n destination = \"\(destination)\"\n data = \"text\\n\"\n \(more)\n}\n"
  }

  @Test func whatIsRenderedOrFetchedBelongsToTheTasksUser() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let server = try FileServer(scratch, ["/file": Array("fetched\n".utf8)])
      let files =
        template("secrets/deep/key", "perms = \"600\"") + template("local/app/conf", "perms = \"600\"")
        + template("local/named", "uid = 1\n gid = 1")
        + ["local/got", "secrets/got"].map {
          "artifact {\n source = \"\(server.address)/file\"\n destination = \"\($0)\"\n}\n"
        }.joined()
      let script = """
        cat secrets/deep/key local/app/conf
        touch new secrets/deep/new secrets/got/new local/app/new local/got/new
        stat -c %U . local secrets/deep/key local/app local/got/file secrets/got/file | uniq
        stat -c %u:%g local/named
        """
      for (name, driver, user, config) in [
        ("default", "exec", "", ""), ("host-ids", "exec", "", "userns = \"host\""), ("named", "exec", "www-data", ""),
        ("raw", "raw_exec", "www-data", ""),
      ] {
        let text = try await output(
          name, on: agent, driver: driver, user: user, config: config, task: files, script: script)
        #expect(text == "text\ntext\n\(user.isEmpty ? "nobody" : user)\n1:1\n", "\(name)")
      }
      let standard = try await output(
        "standard", on: agent, task: template("etc/app/conf"),
        script: """
          mkdir /var/run/app /var/log && touch /run/app/pid /var/tmp/file /etc/app/new
          stat -c %a /var/tmp; touch /etc/new /usr/new 2>&1 | wc -l
          """)
      #expect(standard == "1777\n2\n")
      let passwd = "template {\n destination = \"etc/passwd\"\n data = \"app:x:4321:4321::/local:/bin/sh\\n\"\n}\n"
      let defined = try await output(
        "defined", on: agent, user: "app", task: passwd + template("secrets/key", "perms = \"600\""),
        script: "cat secrets/key; stat -Lc %u . /etc/passwd")
      #expect(defined == "text\n4321\n0\n")
      let mounted = try await output(
        "mounted", on: agent,
        config: "mount {\n type = \"tmpfs\"\n target = \"/var/run/app\"\n tmpfs_options {\n size = 65536\n}\n}",
        script: "touch /var/run/new; stat -f -c %T /var/run/app")
      #expect(mounted == "tmpfs\n")
    }
  }

  /// The files that say who the task is at its next start are not the task's to change, with or without the host's /etc.
  @Test(arguments: [true, false]) func theAccountFilesStayRoots(hasHostEtc: Bool) async throws {
    try await Scratch.with { scratch in
      let entries = (["/bin", "/lib", "/lib64", "/usr"] + (hasHostEtc ? ["/etc"] : [])).map { "\"\($0)\" = \"\($0)\"" }
      let agent = try await Agent.development(
        scratch, clientSettings: "chroot_env {\n\(entries.joined(separator: "\n"))\n}")
      let text = try await output(
        "accounts", on: agent, task: template("etc/passwd"),
        script: """
          exec 2>/dev/null
          mv /etc /old || mv /.job/etc /.job/old || echo stays
          echo more >> /etc/passwd || echo stays
          rm -f /etc/passwd || echo stays
          touch /etc/group || echo stays
          """)
      #expect(text == String(repeating: "stays\n", count: 4))
    }
  }

  @Test func aTaskKeepsOwnLogsAndCannotChangeTheSupervisors() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(
        scratch, clientSettings: "options = {\n \"user.denylist\" = \"Administrator\"\n}")
      for (user, ids) in [("nobody", "auto"), ("nobody", "host"), ("root", "auto"), ("root", "host")] {
        let name = "\(user)-\(ids)"
        let text = try await output(
          name, on: agent, user: user, config: "userns = \"\(ids)\"",
          script: """
            exec 2>/dev/null; cd /alloc/logs; log=\(name).stdout.0
            echo first; until [ -s $log ]; do sleep 0.01; done
            touch own && rm own && echo writable
            echo forged > \(name).stdout.7
            rm -f $log && echo removed; mv $log other && echo moved; ln -sf /etc/passwd $log && echo replaced
            echo more >> $log && echo written; chmod 666 $log && echo opened; chown $(id -u) $log && echo taken
            mv /alloc/logs /alloc/other && echo renamed
            echo last
            """)
        #expect(text == (name == "root-host" ? "first\nlast\n" : "first\nwritable\nlast\n"), "\(name)")
      }
    }
  }

  @Test func tasksInheritTheLocaleAndHaveTheirOwnUsersVariables() async throws {
    try await Scratch.with { scratch in
      let variables = [
        "LANG": "de_DE.UTF-8", "LC_TIME": "C", "TZ": "Asia/Tokyo", "no_proxy": "example", "SSL_CERT_DIR": "/etc/ssl",
        "OTHER": "private", "USER": "root", "LOGNAME": "root",
      ]
      let agent = try Agent(scratch, .development, environment: variables)
      try await agent.start()
      let script = "echo $LANG $LC_TIME $TZ $no_proxy $SSL_CERT_DIR $OTHER $HOME $USER $LOGNAME"
      #expect(
        try await output("isolated", on: agent, user: "www-data", task: "env {\n TZ = \"UTC\"\n}", script: script)
          == "de_DE.UTF-8 C UTC example /etc/ssl /var/www www-data www-data\n")
      #expect(
        try await output("raw", on: agent, driver: "raw_exec", user: "www-data", script: script)
          == "de_DE.UTF-8 C Asia/Tokyo example /etc/ssl private /var/www www-data www-data\n")
    }
  }

  @Test func aClientOptionListsWhatIsInherited() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(
        scratch, .development,
        clientSettings: "options = {\n \"env.inherit\" = \"ONE, APP_*\"\n \"env.denylist\" = \"APP_KEY\"\n}",
        environment: ["ONE": "1", "APP_A": "a", "APP_KEY": "key", "LANG": "de_DE.UTF-8"])
      try await agent.start()
      #expect(try await output("listed", on: agent, script: "echo $ONE $APP_A $APP_KEY $TZ $LANG") == "1 a C.UTF-8\n")
    }
  }
}
