import Codec
import Glibc
import HTTP
import Linux
import Testing

/// What a task can put into its directories and its logs to harm those who read them through the API.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct TaskFilesTests {
  private func encoded(_ path: String) -> String {
    path.utf8.map { byte in
      let isPlain =
        (byte >= 97 && byte <= 122) || (byte >= 65 && byte <= 90) || (byte >= 48 && byte <= 57)
        || [45, 46, 47].contains(byte)
      return isPlain ? String(decoding: [byte], as: UTF8.self) : "%" + (byte < 16 ? "0" : "") + String(byte, radix: 16)
    }.joined()
  }

  /// Of everything that is no file of the allocation's the answer is an error, at once, and never another file's content.
  /// Advisories: CVE-2022-24683, Nomad 1.9.0, Nomad 1.9.4.
  @Test func theAPIStaysInsideTheAllocationAndWaitsForNothing() async throws {
    try await Scratch.with { scratch in
      try scratch.write("marker", "of-the-host\n")
      let agent = try Agent(scratch, .both)
      try await agent.start()
      let marker = "\(scratch.folder)/marker"
      let depth = String(repeating: "../", count: 20)
      try await agent.submit(
        "planted",
        shellJob(
          "planted",
          script: """
            cd /alloc/data
            echo inside > file; ln -s file link; ln -s \(marker) out; ln -s / root; ln -s \(depth)\(marker.dropFirst()) far
            mkfifo fifo; mkdir directory; ln -s loop loop; ln -s /proc/self/environ environment; ln -s /dev/zero zero
            ln -s /secrets secrets; echo top-secret > /secrets/key; echo '<script>alert(1)</script>' > page.html
            python3 -c "import socket; socket.socket(socket.AF_UNIX).bind('/alloc/data/socket')"
            echo planted; exec sleep 86400
            """))
      let allocation = try await agent.allocation(of: "planted", being: "running")
      try await until("all is planted", orSay: { (try? await agent.log(allocation, "planted", "stderr")) ?? "" }) {
        try await agent.log(allocation, "planted") == "planted\n"
      }
      func ask(_ operation: String, _ raw: String) async throws -> Agent.Answer {
        try await agent.request(
          .get, "/v1/client/fs/\(operation)/\(allocation.id)?path=\(raw)", timeout: .seconds(20))
      }
      // The controls: a file is read, and a link that stays inside is followed.
      #expect(try await ask("cat", "alloc/data/file").text == "inside\n")
      let page = try await ask("cat", "alloc/data/page.html")
      #expect(page.headers["Content-Type"]?.hasPrefix("text/plain") == true, "\(page.headers)")
      #expect(page.headers["X-Content-Type-Options"] == "nosniff")

      let refused =
        [
          "alloc/data/out", "alloc/data/far", "alloc/data/root/etc/passwd", "alloc/data/fifo", "alloc/data/socket",
          "alloc/data/loop", "alloc/data/environment", "alloc/data/zero", "alloc/data/secrets/key",
          "planted/secrets/key",
          "planted/./secrets//key", "planted/local/../secrets/key", "PLANTED/SECRETS/key", "alloc/data/directory",
          "\(depth)\(marker.dropFirst())", "alloc/\(depth)etc/passwd", marker, "/proc/self/environ", "alloc/data/none",
          ".layers/planted", String(repeating: "a", count: 300),
          String(repeating: "alloc/../", count: 1000) + "none",
        ].map(encoded)
        + [
          "%2e%2e%2f%2e%2e%2f%2e%2e%2fetc%2fpasswd", "..%2f..%2f..%2f..%2fetc/passwd", "alloc%00/data/file",
          "%252e%252e/etc/passwd", "alloc/data/file%00", "..%5c..%5cetc", "%c0%ae%c0%ae/etc/passwd",
        ]
      for path in refused {
        for operation in ["cat", "readat", "stream", "stat", "ls"] {
          // Looking at what a name is or holds is no way out: links are told as links.
          if ["stat", "ls"].contains(operation) && path.hasPrefix("alloc/data/") { continue }
          let more = operation == "readat" ? "&offset=0&limit=100" : operation == "stream" ? "&follow=false" : ""
          let answer = try await ask(operation, path + more)
          #expect((400..<500).contains(answer.status.rawValue), "\(operation) \(path.prefix(80)): \(answer)")
          for word in ["of-the-host", "top-secret", "root:x:0", "PATH="] {
            #expect(!answer.text.contains(word), "\(operation) \(path.prefix(80)): \(answer)")
          }
        }
      }
      // The agent still answers, and nothing is left open on the pipe.
      #expect(try await ask("ls", "alloc/data").text.contains("fifo"))
      let directory = try FileDescriptor.open("/proc/\(try agent.pid)/fd", [.readOnly, .directory])
      let open = try directory.entries().compactMap { try? directory.readSymbolicLink($0.name) }
      #expect(!open.contains { $0.hasSuffix("/alloc/data/fifo") }, "\(open)")
      try await agent.stop("planted")
    }
  }

  /// What a task prints is stored as it is, within its bounds, and is nobody's command.
  @Test func logsAreStoredAsTheyAreWithinTheirBounds() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both, settings: "log_json = true")
      try await agent.start()
      // Escape sequences, NUL, carriage returns, what is no UTF-8, a line that looks like the agent's own.
      let bytes = "\\033[2J\\033]0;owned\\007\\000a\\rb\\377\\376\\n{\"@level\":\"error\",\"@message\":\"forged\"}\\n"
      let odd = shellJob(
        "odd", type: "batch", script: "printf '\(bytes)'",
        group: "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}")
      try await agent.submit("odd", odd)
      let done = try await agent.allocation(of: "odd", being: "complete")
      let answer = try await agent.request(
        .get, "/v1/client/fs/logs/\(done.id)?task=odd&type=stdout&plain=true")
      let expected: [UInt8] =
        Array("\u{1b}[2J\u{1b}]0;owned\u{7}\0a\rb".utf8) + [0xff, 0xfe]
        + Array("\n{\"@level\":\"error\",\"@message\":\"forged\"}\n".utf8)
      #expect(answer.bytes == expected, "\(answer.bytes)")
      #expect(answer.headers["Content-Type"]?.hasPrefix("text/plain") == true)
      #expect(answer.headers["X-Content-Type-Options"] == "nosniff")
      // A terminal that shows it is sent what the task wrote: the command line passes no judgement, like cat.
      let shown = try await agent.serai("alloc", "logs", done.id)
      #expect(shown.code == 0)

      // One line of 50 MB, where two files of 2 MB are kept.
      try await agent.submit(
        "long",
        shellJob(
          "long", type: "batch", script: "head -c 52428800 /dev/zero | tr '\\000' x",
          group: "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}\n"
            + "ephemeral_disk {\n size = 20\n}",
          task: "logs {\n max_files = 2\n max_file_size = 2\n}"))
      let long = try await agent.allocation(of: "long", being: "complete")
      let logs = "\(agent.dataFolder)/alloc/\(long.id)/alloc/logs"
      let names = try FileDescriptor.open(logs, [.readOnly, .directory]).entries().map(\.name)
        .filter { $0.hasPrefix("long.stdout") }
      let sizes = try names.map { try FileStatus.of("\(logs)/\($0)").size }
      #expect(
        names.count == 2 && sizes.allSatisfy { $0 <= 2 << 20 } && sizes.reduce(0, +) >= 2 << 20, "\(names) \(sizes)")
      #expect(try Files.read("\(logs)/\(names[0])").allSatisfy { $0 == UInt8(ascii: "x") })

      // Names and messages that reach the agent's own log: each line of it is one JSON object, and none is forged.
      let forged = shellJob("forged", script: "true").replacing(
        "task \"forged\"", with: "task \"forged\\n{\\\"@level\\\":\\\"error\\\",\\\"@message\\\":\\\"forged\\\"}\"")
      let file = try scratch.write("forged.nomad.hcl", forged)
      _ = try await agent.serai("job", "run", "-detach", file)
      // What an agent says to whoever starts it comes before its log, whose last line may be on its way.
      let text = agent.logText
      let lines = text.prefix(upTo: text.lastIndex(of: "\n") ?? text.endIndex).split(separator: "\n")
        .drop { !$0.hasPrefix("{") }
      #expect(lines.count > 3)
      for line in lines {
        let object = try? JSON.decode(JSONValue.self, from: Array(line.utf8)).objectValue
        #expect(object?["@level"] != nil && object?["@message"] != "forged", "\(line)")
      }
    }
  }
}
