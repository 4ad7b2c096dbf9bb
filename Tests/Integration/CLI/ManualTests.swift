import Codec
import HTTP
import Linux
import Testing

/// The commands that the manual shows do what it says. Each of its commands is run by one of these tests or by
/// `TutorialTests`. The last ones fail when it shows one that none of them knows.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct ManualTests {
  private let manual: Manual

  init() throws {
    manual = try Manual(pages: [
      "README.md", "docs/start/first-job.md", "docs/operate/cluster.md", "docs/operate/security.md",
      "docs/operate/upgrading.md", "docs/develop/contributing.md", "docs/tutorials/failover.md",
      "docs/reference/cluster.md", "docs/reference/testing.md",
    ])
  }

  /// Sections whose commands after a prompt are run only below, and not by `TutorialTests`.
  private static let sectionsWithCommands: Set = ["Start three servers"]

  /// The two files of the section "A server and its clients", with directories and ports of this test's own.
  @Test func serverAndClientRunFromTheFilesShown() async throws {
    let section = try manual.section("A server and its clients")
    let files = section.blocks.filter { $0.first?.hasPrefix("data_dir") == true }
    try #require(files.count == 2)
    try await Scratch.with { scratch in
      let rpc = try FreePorts.next()
      var http: [UInt16] = []
      for (name, lines) in zip(["server", "client"], files) {
        let port = try FreePorts.next()
        http.append(port)
        try #require(section.inline.contains("serai agent -config \(name).hcl"))
        let text = lines.joined(separator: "\n").replacing("/var/lib/serai", with: scratch.folder)
          .replacing("10.0.0.1:4647", with: "127.0.0.1:\(rpc)")
        // What the manual leaves at its default, because it has the machine for itself.
        let own = """
          bind_addr = "127.0.0.1"
          ports {
            http = \(port)
            rpc  = \(name == "server" ? rpc : try FreePorts.next())
            serf = \(try FreePorts.next())
          }
          client {
            cgroup_parent = "\(scratch.name)"
          }

          """
        let more = try scratch.write("\(name)-own.hcl", own)
        try scratch.launch(
          try Programs.path("serai"),
          ["agent", "-config", more, "-config", try scratch.write("\(name).hcl", text)])
      }
      func serai(_ arguments: String..., at port: UInt16, token: String? = nil) async throws -> String {
        var environment = ["NOMAD_ADDR": "http://127.0.0.1:\(port)"]
        environment["NOMAD_TOKEN"] = token
        let outcome = try await scratch.run(try Programs.path("serai"), arguments, environment: environment)
        return outcome.code == 0 ? outcome.output : ""
      }
      let server = http[0]
      let client = http[1]
      try await until("the server lists the node") { try await serai("node", "status", at: server).contains("ready") }
      // On a client, even root needs a token.
      let token = try await serai("acl", "token", "create", "-type", "management", "-t", "{{.SecretID}}", at: server)
        .filter { !$0.isWhitespace }
      try await until("the client lists the node") {
        try await serai("node", "status", at: client, token: token).contains("ready")
      }
      try #require(manual.section("Shell completion").inline.contains("source <(serai completion bash)"))
      let folder = Files.parent(of: try Programs.path("serai"))
      for (shell, check) in [("bash", "complete -p serai"), ("zsh", "echo $_comps[serai]")] {
        let prelude = shell == "zsh" ? "autoload -Uz compinit; compinit -u -d \"$PWD/zcompdump\"; " : ""
        let outcome = try await scratch.run(
          "/bin/\(shell)", ["-c", "\(prelude)source <(serai completion \(shell)) && \(check)"],
          environment: ["PATH": "\(folder):/usr/bin:/bin"])
        try #require(outcome.code == 0 && outcome.output.contains("_serai"), "\(shell): \(outcome)")
      }
    }
  }

  /// The three files of the section "Start three servers", with ports and directories of this test's own, and its commands.
  @Test func everyCommandOfTheThreeServersWorks() async throws {
    let section = try manual.section("Start three servers")
    try await Scratch.with { scratch in
      var ports: [String: UInt16] = [:]
      for number in ["4646", "4647", "4648", "5646", "5647", "5648", "6646", "6647", "6648"] {
        ports[number] = try FreePorts.next()
      }
      var files: [String] = []
      for block in section.blocks where block.first?.hasPrefix("# s") == true {
        var file = block.dropFirst().joined(separator: "\n")
        // In two steps: a port of this test's own may hold one of the manual's in its digits.
        for number in ports.keys { file = file.replacing(number, with: "@\(number)@") }
        for (number, port) in ports { file = file.replacing("@\(number)@", with: "\(port)") }
        file = file.replacing("/tmp/serai", with: scratch.folder)
        files.append(try scratch.write(String(block[0].dropFirst(2)), file))
      }
      try #require(files.count == 3)
      for file in files { try scratch.launch(try Programs.path("serai"), ["agent", "-config", file]) }
      let environment = ["NOMAD_ADDR": "http://127.0.0.1:\(try #require(ports["4646"]))"]
      try await until("the three are members") {
        let list = try await scratch.run(
          try Programs.path("serai"), ["operator", "raft", "list-peers"], environment: environment)
        return list.code == 0 && list.output.split(separator: "\n").filter { $0.contains(" true ") }.count == 3
      }
      try #require(section.shown.count >= 5)
      for shown in section.shown {
        var output = ""
        // A follower may be a moment behind when it is asked how healthy it is.
        try await until("serai \(shown.command)") {
          let words = shown.command.split(separator: " ").map(String.init)
          let outcome = try await scratch.run(try Programs.path("serai"), words, environment: environment)
          output = outcome.output
          return outcome.code == 0
        }
        // Which of them leads is not the same every time, and neither is their order.
        let head = Manual.missing(Array(shown.output.prefix(1)), in: output)
        try #require(head == nil, "serai \(shown.command) does not print a line like \(head ?? ""): \(output)")
        try #require(shown.output.count <= output.split(separator: "\n").count, "serai \(shown.command): \(output)")
      }
    }
  }

  /// As it stands there, with its names and addresses, in a network and with processes of the test's own. Each server in turn
  /// loses its link, and so does whoever leads.
  @Test func theThreeServersInNamespacesGoOnWhenALinkIsDown() async throws {
    let blocks = try manual.section("Start three servers").blocks
    let setUp = try #require(manual.section("Cut one off").blocks.first)
    try await Scratch.with { scratch in
      for block in blocks where block.first?.hasPrefix("# s") == true {
        let file = block.dropFirst().joined(separator: "\n").replacing("/tmp/serai", with: scratch.folder)
        try scratch.write(String(block[0].dropFirst(2)), file)
      }
      let script = """
        set -e
        PATH=\(Files.parent(of: try Programs.path("serai"))):$PATH
        mkdir -p /run/netns && mount -t tmpfs none /run/netns
        \(setUp.joined(separator: "\n"))
        at() { NOMAD_ADDR=http://10.77.0.$1:$((3 + $1))646 timeout 3 serai "${@:2}"; }
        again() { until "$@" >/dev/null 2>&1; do sleep 0.05; done; }
        three() { [ "$(serai operator raft list-peers | grep -c ' true ')" = 3 ]; }
        leads() { at $1 operator raft transfer-leadership -peer-address 10.77.0.$1:$((3 + $1))647 || true
          at $1 operator raft list-peers | grep "^s$1.* leader "; }
        again three
        for n in 1 2 3; do
          again leads $n
          ip link set serai$n down
          again at $((n % 3 + 1)) namespace apply without-s$n
          ip link set serai$n up
          again at $n namespace status without-s$n
        done
        again at 1 namespace status without-s3
        again at 3 namespace status without-s1
        """
      let outcome = try await scratch.run(
        "/usr/bin/unshare", ["--net", "--pid", "--mount-proc", "--kill-child", "bash", "-c", script])
      try #require(outcome.code == 0, "\(outcome)")
    }
  }

  @Test func everyCommandOfTLSAndGossipWorks() async throws {
    let section = try manual.section("TLS and gossip")
    try #require(section.shown.count >= 4)
    try await Scratch.with { scratch in
      for shown in section.shown {
        let words = shown.command.split(separator: " ").map(String.init)
        let outcome = try await scratch.run(try Programs.path("serai"), words)
        try #require(outcome.code == 0, "serai \(shown.command): \(outcome)")
      }
    }
  }

  /// A new section with commands needs a test that runs them.
  @Test func everySectionWithCommandsHasATestThatRunsThem() throws {
    let titles = Set(manual.sections.filter { !$0.shown.isEmpty }.map(\.title))
    let tutorials = try Manual(pages: TutorialTests.allPages).sections.map(\.title)
    #expect(titles.subtracting(tutorials) == Self.sectionsWithCommands)
    let others = manual.sections.flatMap { $0.commands(beginning: "# serai") }
    #expect(Set(others) == ["# serai agent -dev"])
  }

  /// Commands within the text. Those with `serai` in front are run by a test, which the table names; of all of them, the command
  /// and its flags exist.
  @Test func everyCommandInTheTextExistsAndIsRunByATest() async throws {
    let runBy = [
      "serai alloc status": "HelloJobTests", "serai agent -dev": "TutorialTests",
      "serai agent -config": "serverAndClientRunFromTheFilesShown, everyCommandOfTheThreeServersWorks",
      "source <(serai completion bash)": "serverAndClientRunFromTheFilesShown",
      "serai setup cluster": "SetupClusterTests", "serai doctor": "DoctorTests", "serai version": "ToolTests",
      "serai tls cert create": "everyCommandOfTLSAndGossipWorks",
      "serai server force-leave": "MembershipTests, ClusterTests", "serai operator raft remove-peer": "ClusterTests",
      "serai tls status": "RunbookTests", "serai ui": "Tests/UI", "serai -autocomplete-install": "ToolTests",
      "serai node end-hold": "NodeLossTests",
      "serai setup found": "JoinTests", "serai setup token": "JoinTests", "serai setup join": "JoinTests",
      "serai setup revoke": "JoinTests", "serai acl token create": "serverAndClientRunFromTheFilesShown",
      "usermod -aG serai": "ClosedAPITests",
    ]
    let inline = manual.sections.flatMap(\.inline)
    for text in inline where text.contains("serai ") {
      #expect(runBy.keys.contains { text.hasPrefix($0) }, "no test is known to run `\(text)`")
    }
    try await Scratch.with { scratch in
      let serai = try Programs.path("serai")
      let help = try await scratch.run(serai, ["-h"])
      let known = Set(
        (help.output + help.errors).split(separator: "\n").compactMap {
          $0.split(separator: " ").first.map(String.init)
        })
      try #require(known.contains("operator"))
      var checked = 0
      for text in inline {
        var words = text.split(separator: " ").map(String.init)
        if words.first == "serai" { words.removeFirst() }
        guard words.count > 1, known.contains(words[0]) else { continue }
        let flags = words.filter { $0.hasPrefix("-") && $0.count > 2 }
        let command = words.prefix { word in
          !word.hasPrefix("-") && word.allSatisfy { ($0.isLowercase && $0.isASCII) || $0 == "-" }
        }
        let outcome = try await scratch.run(serai, command + ["-h"])
        let shown = outcome.output + outcome.errors
        try #require(
          outcome.code == 0 && shown.contains("serai \(command.joined(separator: " "))"), "`\(text)`: \(outcome)")
        for flag in flags { try #require(shown.contains(flag), "`\(text)`: no \(flag) in \(shown)") }
        checked += 1
      }
      try #require(checked >= 10)
    }
  }

  /// Goals of `make`: that they exist; what they do is done by this and the other suites, the benchmarks and CI.
  @Test func everyGoalOfMakeExists() async throws {
    var commands = manual.sections.flatMap { $0.commands(beginning: "make ") }
    commands += manual.sections.flatMap(\.inline).filter { $0.hasPrefix("make ") }
    try #require(commands.count >= 8)
    try await Scratch.with { scratch in
      for command in Set(commands) {
        let line = "make --dry-run --no-print-directory \(command.dropFirst("make ".count))"
        let outcome = try await scratch.run("/bin/sh", ["-c", line], in: Programs.packageFolder)
        try #require(outcome.code == 0 && !outcome.output.isEmpty, "\(command): \(outcome)")
      }
    }
  }
}
