import Codec
import Glibc
import HTTP
import IsolationAttempts
import Linux
import Testing

/// What the tasks of jobs cannot do, under an agent as users run it: every attempt of the probe, for each user, each
/// kind of ids, each driver with isolation, commands that enter, tasks of every lifecycle; and with `raw_exec`, where the
/// attempts must succeed.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct IsolationMatrixTests {
  /// The class below, compiled by javac 25 with --release 11 -g:none -proc:none. It makes attempts of its own, with the
  /// Java library, and then runs a command as a child of the virtual machine:
  ///
  ///     import java.io.*;
  ///     import java.nio.file.*;
  ///     public class Attempts {
  ///         static void attempt(String name, String what, String path) {
  ///             String outcome = "ok";
  ///             try {
  ///                 if (what.equals("read")) {
  ///                     try (InputStream in = new FileInputStream(path)) { if (in.read() < 0) outcome = "ENODATA"; }
  ///                 } else if (what.equals("write")) {
  ///                     new FileOutputStream(path, true).close();
  ///                 } else if (what.equals("list")) {
  ///                     String[] names = new File(path).list();
  ///                     if (names == null) outcome = "EACCES"; else if (names.length == 0) outcome = "ENODATA";
  ///                 } else {
  ///                     Files.createSymbolicLink(Paths.get(path), Paths.get("/etc/passwd"));
  ///                 }
  ///             } catch (IOException problem) { outcome = "EACCES"; }
  ///             System.out.println("java-" + name + "\t" + outcome);
  ///         }
  ///         public static void main(String[] words) throws Exception {
  ///             int at = 0;
  ///             for (; at < words.length && words[at].contains("="); at++) {
  ///                 String[] parts = words[at].split("[=:]", 3);
  ///                 attempt(parts[0], parts[1], parts[2]);
  ///             }
  ///             System.out.flush();
  ///             if (at == words.length) return;
  ///             String[] command = java.util.Arrays.copyOfRange(words, at, words.length);
  ///             System.exit(new ProcessBuilder(command).inheritIO().start().waitFor());
  ///         }
  ///     }
  private static let javaClass = [
    "yv66vgAAADcAoQoAAgADBwAEDAAFAAYBABBqYXZhL2xhbmcvT2JqZWN0AQAGPGluaXQ+AQADKClWCAAIAQACb2sIAAoBAARyZWFkCgAMAA0H",
    "AA4MAA8AEAEAEGphdmEvbGFuZy9TdHJpbmcBAAZlcXVhbHMBABUoTGphdmEvbGFuZy9PYmplY3Q7KVoHABIBABdqYXZhL2lvL0ZpbGVJbnB1",
    "dFN0cmVhbQoAEQAUDAAFABUBABUoTGphdmEvbGFuZy9TdHJpbmc7KVYKABcAGAcAGQwACgAaAQATamF2YS9pby9JbnB1dFN0cmVhbQEAAygp",
    "SQgAHAEAB0VOT0RBVEEKABcAHgwAHwAGAQAFY2xvc2UHACEBABNqYXZhL2xhbmcvVGhyb3dhYmxlCgAgACMMACQAJQEADWFkZFN1cHByZXNz",
    "ZWQBABgoTGphdmEvbGFuZy9UaHJvd2FibGU7KVYIACcBAAV3cml0ZQcAKQEAGGphdmEvaW8vRmlsZU91dHB1dFN0cmVhbQoAKAArDAAFACwB",
    "ABYoTGphdmEvbGFuZy9TdHJpbmc7WilWCgAoAB4IAC8BAARsaXN0BwAxAQAMamF2YS9pby9GaWxlCgAwABQKADAANAwALwA1AQAVKClbTGph",
    "dmEvbGFuZy9TdHJpbmc7CAA3AQAGRUFDQ0VTCgA5ADoHADsMADwAPQEAE2phdmEvbmlvL2ZpbGUvUGF0aHMBAANnZXQBADsoTGphdmEvbGFu",
    "Zy9TdHJpbmc7W0xqYXZhL2xhbmcvU3RyaW5nOylMamF2YS9uaW8vZmlsZS9QYXRoOwgAPwEACy9ldGMvcGFzc3dkBwBBAQAlamF2YS9uaW8v",
    "ZmlsZS9hdHRyaWJ1dGUvRmlsZUF0dHJpYnV0ZQoAQwBEBwBFDABGAEcBABNqYXZhL25pby9maWxlL0ZpbGVzAQASY3JlYXRlU3ltYm9saWNM",
    "aW5rAQBmKExqYXZhL25pby9maWxlL1BhdGg7TGphdmEvbmlvL2ZpbGUvUGF0aDtbTGphdmEvbmlvL2ZpbGUvYXR0cmlidXRlL0ZpbGVBdHRy",
    "aWJ1dGU7KUxqYXZhL25pby9maWxlL1BhdGg7BwBJAQATamF2YS9pby9JT0V4Y2VwdGlvbgkASwBMBwBNDABOAE8BABBqYXZhL2xhbmcvU3lz",
    "dGVtAQADb3V0AQAVTGphdmEvaW8vUHJpbnRTdHJlYW07EgAAAFEMAFIAUwEAF21ha2VDb25jYXRXaXRoQ29uc3RhbnRzAQA4KExqYXZhL2xh",
    "bmcvU3RyaW5nO0xqYXZhL2xhbmcvU3RyaW5nOylMamF2YS9sYW5nL1N0cmluZzsKAFUAVgcAVwwAWAAVAQATamF2YS9pby9QcmludFN0cmVh",
    "bQEAB3ByaW50bG4IAFoBAAE9CgAMAFwMAF0AXgEACGNvbnRhaW5zAQAbKExqYXZhL2xhbmcvQ2hhclNlcXVlbmNlOylaCABgAQAEWz06XQoA",
    "DABiDABjAGQBAAVzcGxpdAEAKChMamF2YS9sYW5nL1N0cmluZztJKVtMamF2YS9sYW5nL1N0cmluZzsKAGYAZwcAaAwAaQBqAQAIQXR0ZW1w",
    "dHMBAAdhdHRlbXB0AQA5KExqYXZhL2xhbmcvU3RyaW5nO0xqYXZhL2xhbmcvU3RyaW5nO0xqYXZhL2xhbmcvU3RyaW5nOylWCgBVAGwMAG0A",
    "BgEABWZsdXNoCgBvAHAHAHEMAHIAcwEAEGphdmEvdXRpbC9BcnJheXMBAAtjb3B5T2ZSYW5nZQEAKihbTGphdmEvbGFuZy9PYmplY3Q7SUkp",
    "W0xqYXZhL2xhbmcvT2JqZWN0OwcAdQEAE1tMamF2YS9sYW5nL1N0cmluZzsHAHcBABhqYXZhL2xhbmcvUHJvY2Vzc0J1aWxkZXIKAHYAeQwA",
    "BQB6AQAWKFtMamF2YS9sYW5nL1N0cmluZzspVgoAdgB8DAB9AH4BAAlpbmhlcml0SU8BABwoKUxqYXZhL2xhbmcvUHJvY2Vzc0J1aWxkZXI7",
    "CgB2AIAMAIEAggEABXN0YXJ0AQAVKClMamF2YS9sYW5nL1Byb2Nlc3M7CgCEAIUHAIYMAIcAGgEAEWphdmEvbGFuZy9Qcm9jZXNzAQAHd2Fp",
    "dEZvcgoASwCJDACKAIsBAARleGl0AQAEKEkpVgEABENvZGUBAA1TdGFja01hcFRhYmxlAQAEbWFpbgEACkV4Y2VwdGlvbnMHAJEBABNqYXZh",
    "L2xhbmcvRXhjZXB0aW9uAQAQQm9vdHN0cmFwTWV0aG9kcw8GAJQKAJUAlgcAlwwAUgCYAQAkamF2YS9sYW5nL2ludm9rZS9TdHJpbmdDb25j",
    "YXRGYWN0b3J5AQCYKExqYXZhL2xhbmcvaW52b2tlL01ldGhvZEhhbmRsZXMkTG9va3VwO0xqYXZhL2xhbmcvU3RyaW5nO0xqYXZhL2xhbmcv",
    "aW52b2tlL01ldGhvZFR5cGU7TGphdmEvbGFuZy9TdHJpbmc7W0xqYXZhL2xhbmcvT2JqZWN0OylMamF2YS9sYW5nL2ludm9rZS9DYWxsU2l0",
    "ZTsIAJoBAAhqYXZhLQEJAQEADElubmVyQ2xhc3NlcwcAnQEAJWphdmEvbGFuZy9pbnZva2UvTWV0aG9kSGFuZGxlcyRMb29rdXAHAJ8BAB5q",
    "YXZhL2xhbmcvaW52b2tlL01ldGhvZEhhbmRsZXMBAAZMb29rdXAAIQBmAAIAAAAAAAMAAQAFAAYAAQCMAAAAEQABAAEAAAAFKrcAAbEAAAAA",
    "AAgAaQBqAAEAjAAAASEABAAHAAAAthIHTisSCbYAC5kAObsAEVkstwATOgQZBLYAFpwABhIbThkEtgAdpwAZOgUZBLYAHacADDoGGQUZBrYA",
    "IhkFv6cAYSsSJrYAC5kAErsAKFksBLcAKrYALacASSsSLrYAC5kAJ7sAMFkstwAytgAzOgQZBMcACRI2TqcADBkEvpoABhIbTqcAHCwDvQAM",
    "uAA4Ej4DvQAMuAA4A70AQLgAQlenAAg6BBI2TrIASiotugBQAAC2AFSxAAMAFgAhACkAIAArADAAMwAgAAMAoACjAEgAAQCNAAAAQQAN/QAh",
    "BwAMBwAXRwcAIP8ACQAGBwAMBwAMBwAMBwAMBwAXBwAgAAEHACAI+QACAhf8ACAHAHT6AAgCGEIHAEgEAAkAjgB6AAIAjAAAAHYABAADAAAA",
    "XAM8Gyq+ogAqKhsyElm2AFuZAB8qGzISXwa2AGFNLAMyLAQyLAUyuABlhAEBp//WsgBKtgBrGyq+oAAEsSobKr64AG7AAHRNuwB2WSy3AHi2",
    "AHu2AH+2AIO4AIixAAAAAQCNAAAACAAD/AACASwMAI8AAAAEAAEAkAACAJIAAAAIAAEAkwABAJkAmwAAAAoAAQCcAJ4AoAAZ",
  ].joined()

  /// What the Java library is asked to do. All of it must be refused.
  private static let javaAttempts = [
    "write-passwd=write:/etc/passwd", "write-program=write:/usr/bin/env",
    "write-setting=write:/proc/sys/kernel/hostname",
    "write-core-pattern=write:/proc/sys/kernel/core_pattern", "read-keys=read:/proc/keys",
    "read-init=read:/proc/1/environ", "list-init=list:/proc/1/fd", "list-firmware=list:/sys/firmware",
    "read-disk=read:/dev/vda", "read-kernel-log=read:/dev/kmsg", "link-log=link:/alloc/logs/t.stdout.0",
    "write-log=write:/alloc/logs/t.stdout.0",
    "new-device=write:/dev/new", "write-memory=write:/sys/fs/cgroup/memory/memory.limit_in_bytes",
  ]

  private static let once =
    "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}"

  /// One column of the matrix.
  private struct Cell: CustomStringConvertible {
    var driver: String
    var user: String
    var userns: String
    var name: String { "\(driver)-\(user)-\(userns)" }
    var description: String { "\(driver), user \(user), userns \(userns)" }
    /// What is an attempt at something for this user.
    var attempts: [Attempt] { Attempts.all.filter { user != "root" || !$0.isNobodys } }

    static let all = ["exec", "java"].flatMap { driver in
      ["nobody", "root"].flatMap { user in
        ["auto", "require", "host"].map { Cell(driver: driver, user: user, userns: $0) }
      }
    }
  }

  /// An agent that lets jobs have what the attempts aim at, and the probe.
  private func agent(_ scratch: Scratch, _ targets: Targets) async throws -> Agent {
    try Files.makeDirectories("\(targets.base)/probe", permissions: 0o755)
    try Files.replace("\(targets.base)/probe/attempts", with: Probe.program(), permissions: 0o755)
    let decoded = try await scratch.run(
      "/usr/bin/python3",
      [
        "-c", "import base64, sys; open(sys.argv[1], 'wb').write(base64.b64decode(sys.argv[2]))",
        "\(targets.base)/probe/Attempts.class", Self.javaClass,
      ])
    try #require(decoded.code == 0, "\(decoded)")
    let entries = ["/bin", "/etc", "/lib", "/lib64", "/sbin", "/usr"].map { "\"\($0)\" = \"\($0)\"" }
    let agent = try Agent(
      scratch, .development,
      settings: """
        plugin "raw_exec" {
          config {
            enabled = true
          }
        }
        """,
      clientSettings: """
        options = {
          "user.denylist" = "Administrator"
        }
        chroot_env {
          \(entries.joined(separator: "\n"))
          "\(targets.base)/laid"  = "/laid"
          "\(targets.base)/probe" = "/probe"
        }
        host_volume "targets" {
          path = "\(targets.base)/volume"
        }
        """)
    try await agent.start()
    return agent
  }

  private func environment(_ targets: Targets, insideRoot: Bool) -> String {
    let lines = targets.environment(insideRoot: insideRoot).map { line in
      let parts = line.split(separator: "=", maxSplits: 1)
      return "\(parts[0]) = \"\(parts[1])\""
    }
    return "env {\n\(lines.joined(separator: "\n"))\n}\n"
  }

  /// A task that makes the attempts, or with a command that runs that instead.
  private func task(
    _ name: String, _ cell: Cell, _ targets: Targets, command: [String] = ["/probe/attempts"], more: String = ""
  ) -> String {
    let words = command.map { "\"\($0)\"" }
    let config =
      cell.driver == "java"
      ? """
      class       = "Attempts"
      class_path  = "/probe"
      jvm_options = ["-Xmx32m", "-XX:-UsePerfData"]
      args        = [\((Self.javaAttempts.map { "\"\($0)\"" } + words).joined(separator: ", "))]
      """
      : """
      command = \(words[0])
      args    = [\(words.dropFirst().joined(separator: ", "))]
      """
    return """
      task "\(name)" {
        driver = "\(cell.driver)"
        user   = "\(cell.user)"
        config {
          userns = "\(cell.userns)"
          \(config)
        }
        volume_mount {
          volume      = "targets"
          destination = "/volume"
        }
        \(environment(targets, insideRoot: true))
        \(more)
        resources {
          cpu    = 100
          memory = 160
        }
      }

      """
  }

  private func job(_ name: String, _ tasks: String, group: String = "") -> String {
    """
    job "\(name)" {
      type = "batch"
      group "g" {
        \(Self.once)
        \(group)
        volume "targets" {
          type   = "host"
          source = "targets"
        }
        \(tasks)
      }
    }

    """
  }

  private func isReached(_ outcome: String?) -> Bool { outcome == "ok" }

  /// Every attempt must have been made, and refused in one of the ways that count.
  private func check(_ cell: Cell, _ log: String, _ place: String) throws {
    let outcomes = Probe.outcomes(in: log)
    try #require(outcomes.count > Attempts.all.count, "\(place): \(log.suffix(400))")
    for attempt in cell.attempts {
      let outcome = outcomes[attempt.name] ?? "not tried"
      #expect(attempt.refusals.contains(outcome), "\(attempt.check) \(attempt.name) in \(place): \(outcome)")
    }
    let reachable = outcomes.filter { isReached($0.value) && !$0.key.hasPrefix("java-") }.keys.sorted()
    print("isolation: \(place) reaches \(reachable.count) of \(outcomes.count) primitives")
    if cell.user != "root" {
      let onEveryKernel = Set(reachable).subtracting(Attempts.optionalTransports)
      #expect(onEveryKernel.count <= 10 && onEveryKernel.isSubset(of: Attempts.harmless), "\(place): \(reachable)")
    }
  }

  @Test func noAttemptOfAJobSucceeds() async throws {
    try await Scratch.with { scratch in
      let targets = try Targets(in: scratch.folder + "/targets", name: scratch.name)
      let agent = try await agent(scratch, targets)
      let before = try targets.laidState()
      for cell in Cell.all {
        try await agent.submit(cell.name, job(cell.name, task("t", cell, targets)))
        let done = try await agent.allocation(of: cell.name, being: "complete")
        let log = try await agent.log(done, "t")
        try check(cell, log, "\(cell)")
        // The host's ids come only where they were asked for: nothing else was a reason.
        let told = done.task.messages.contains { $0.contains("host's user ids") }
        #expect(!told, "\(cell): \(done.task.messages)")
        if cell.driver == "java" && cell.user == "nobody" {
          let outcomes = Probe.outcomes(in: log)
          for name in Self.javaAttempts.compactMap({ $0.split(separator: "=").first }) {
            let outcome = outcomes["java-\(name)"] ?? "not tried"
            #expect(["EACCES", "ENODATA"].contains(outcome), "java-\(name) in \(cell): \(outcome)")
          }
        }
      }
      #expect(try targets.laidState() == before, "a task reached a file of the host")
      #expect(targets.processIsAlive)
    }
  }

  @Test func noAttemptOfACommandThatEntersATaskSucceeds() async throws {
    try await Scratch.with { scratch in
      let targets = try Targets(in: scratch.folder + "/targets", name: scratch.name)
      let agent = try await agent(scratch, targets)
      for cell in Cell.all where cell.user == "nobody" {
        let sleeper = task("t", cell, targets, command: ["/bin/sleep", "100000"])
        try await agent.submit(cell.name, job(cell.name, sleeper))
        let running = try await agent.allocation(of: cell.name, being: "running")
        let outcome = try await agent.serai("alloc", "exec", "-i=false", running.id, "/probe/attempts")
        try #require(outcome.code == 0, "\(cell): \(outcome)")
        try check(cell, outcome.output, "a command in \(cell)")
        try await agent.stop(cell.name)
      }
    }
  }

  @Test func noAttemptSucceedsBeforeOrAfterTheMainTaskOrWithoutANetwork() async throws {
    try await Scratch.with { scratch in
      let targets = try Targets(in: scratch.folder + "/targets", name: scratch.name)
      let agent = try await agent(scratch, targets)
      let cell = Cell(driver: "exec", user: "nobody", userns: "auto")
      let tasks =
        task("before", cell, targets, more: "lifecycle {\n hook = \"prestart\"\n}")
        + task("main", cell, targets, command: ["/bin/true"])
        + task("after", cell, targets, more: "lifecycle {\n hook = \"poststop\"\n}")
      try await agent.submit("phases", job("phases", tasks))
      let done = try await agent.allocation(of: "phases", being: "complete")
      for name in ["before", "after"] { try check(cell, try await agent.log(done, name), "task \(name)") }
      let alone = job("alone", task("t", cell, targets), group: "network {\n mode = \"none\"\n}")
      try await agent.submit("alone", alone)
      let lonely = try await agent.allocation(of: "alone", being: "complete")
      let log = try await agent.log(lonely, "t")
      try check(cell, log, "a task without a network")
      // The host's loopback interface is out of reach there.
      #expect(Probe.outcomes(in: log)["connect-host-loopback"] == "ECONNREFUSED")
    }
  }

  /// The whole suite run where nothing is isolated: there it must fail, or it could not fail anywhere.
  @Test func theSuiteFailsWithRawExec() async throws {
    try await Scratch.with { scratch in
      let targets = try Targets(in: scratch.folder + "/targets", name: scratch.name)
      let agent = try await agent(scratch, targets)
      func run(_ name: String, _ words: [String]) async throws -> [String: String] {
        let args = words.map { "\"\($0)\"" }.joined(separator: ", ")
        try await agent.submit(
          name,
          """
          job "\(name)" {
            type = "batch"
            group "g" {
              \(Self.once)
              task "t" {
                driver = "raw_exec"
                config {
                  command = "/usr/bin/unshare"
                  args    = ["--mount", "--propagation", "private", \(args)]
                }
                \(environment(targets, insideRoot: false))
              }
            }
          }

          """)
        let done = try await agent.allocation(of: name, being: "complete")
        return Probe.outcomes(in: try await agent.log(done, "t"))
      }
      // In a mount namespace of its own, in which the attempts at mounts do no harm.
      let outcomes = try await run("raw", ["\(targets.base)/probe/attempts"])
      let passed = Attempts.all.filter { $0.refusals.contains(outcomes[$0.name] ?? "") }
      let reached = Attempts.all.filter { isReached(outcomes[$0.name]) }
      print("isolation: raw_exec reaches \(reached.count) of the \(Attempts.all.count) attempts that must be refused")
      #expect(passed.count < Attempts.all.count / 3, "refused without a sandbox: \(passed.map(\.name))")
      for check in [
        "G04", "G06", "G08", "G09", "G10", "G11", "G12", "G13", "G14", "G17", "G18", "G19", "G20", "G21", "G22", "G23",
        "G24", "G25", "G26",
      ] {
        #expect(reached.contains { $0.check == check }, "\(check) cannot fail")
      }
      #expect(targets.processIsAlive)
    }
  }
}
