import Codec
import HTTP
import Linux
import TestKit
import Testing

/// What a task costs its node, in counts that a busy host does not raise.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(10)))
struct TaskCostTests {
  /// Reached: 29 mounts, 29 and 31 inodes, 6 syncs of the client's database, and 0 and 1 short threads. A slow host
  /// can give each of about 12 commits a sync of its own.
  private struct Budget {
    let network: String
    let mounts: Int
    let inodes: Int
    let syncs: Int
  }

  private static let budgets: [Budget] = [
    Budget(network: "host", mounts: 33, inodes: 32, syncs: 16),
    Budget(network: "bridge", mounts: 33, inodes: 34, syncs: 16),
  ]

  /// A burst of calls leaves a pool with threads to spare. Without pools a bridge task starts nine.
  private static let mostShortThreads: Int = 8

  @Test func aTaskStaysWithinItsBudget() async throws {
    try await Scratch.with { scratch in
      let syncs = try await ClientSyncs(scratch)
      let threads = try await ShortThreads(scratch)
      var environment: [String: String] = syncs.environment
      environment["LD_PRELOAD", default: ""] += " " + threads.library
      let agent = try await NetworkHost(scratch).agent(environment: environment)
      try await agent.start()

      for budget in Self.budgets {
        let name: String = budget.network
        let syncsBefore: Int = syncs.count
        let threadsBefore: Int = threads.count
        let job: String = shellJob(
          name, type: "batch", script: "cat /proc/self/mounts", group: networkBlock(name, "port \"http\" {}"))
        let mounts: [Substring] = try await agent.output(ofBatchJob: name, job).split(separator: "\n")
        #expect(!mounts.contains { $0.contains("upperdir=") }, "unmounting a writable layer syncs the whole disk")

        // The others depend on the host's mounts and on its cgroup version.
        let own: Int = mounts.count { line in ![" /etc/", " /usr/", " /sys/fs/cgroup/"].contains { line.contains($0) } }
        #expect((1...budget.mounts).contains(own))

        let folder = "\(agent.dataFolder)/alloc/\(try await agent.allocation(of: name, being: "complete").id)"
        let inodes: Int = try await scratch.run("/usr/bin/find", [folder, "-printf", "."]).output.utf8.count
        #expect((1...budget.inodes).contains(inodes))

        _ = try await agent.request(.delete, "/v1/job/\(name)?purge=true")
        try await until("its directory is gone") { !Files.exists(folder) }
        #expect((1...budget.syncs).contains(syncs.count - syncsBefore))
        #expect(threads.count - threadsBefore <= Self.mostShortThreads)
      }
    }
  }

  @Test(.enabled(if: Files.exists("/sys/kernel/tracing"), "needs the kernel's tracepoints"))
  func systemCallsAndProcessesStayWithinTheirLimits() async throws {
    try await Scratch.with { scratch in
      let programs: String = Files.parent(of: try Programs.path("serai"))
      try await scratch.shell(
        "cd \(Programs.packageFolder); python3 -B Tests/Benchmarks/counts.py \(programs) --peers .build/registry >&2")
    }
  }

  @Test func aHostWithoutResolverFilesStillHasPlacesForThem() async throws {
    try await Scratch.with { scratch in
      let hide: String = """
        cd \(scratch.folder); mkdir -m 755 etc; cp -a /etc/passwd /etc/group /etc/protocols /etc/alternatives etc
        mount --bind etc /etc && exec "$@"
        """
      let agent = try await NetworkHost(scratch).agent(launcher: ["/usr/bin/unshare", "-m", "sh", "-c", hide, "sh"])
      try await agent.start()

      let network: String = networkBlock("bridge", "dns { servers = [\"127.0.0.9\"] }")
      let job: String = shellJob("job", type: "batch", script: "grep -c 127.0.0.9 /etc/resolv.conf", group: network)
      #expect(try await agent.output(ofBatchJob: "job", job) == "1\n")
    }
  }

  @Test func aFewFilesAreSyncedWithoutTheirFileSystem() async throws {
    try await Scratch.with { scratch in
      let source: String = """
        #include <stdio.h>
        #include <sys/syscall.h>
        #include <unistd.h>
        static int told(const char *name, long call, int fd) {
          char link[32], path[512] = {0};
          sprintf(link, "/proc/self/fd/%d", fd);
          if (readlink(link, path, sizeof path - 1) > 0) dprintf(2, "%s(%s)\\n", name, path);
          return syscall(call, fd);
        }
        int fsync(int fd) { return told("fsync", SYS_fsync, fd); }
        int syncfs(int fd) { return told("syncfs", SYS_syncfs, fd); }
        """
      let agent = try Agent(scratch, .both, environment: ["LD_PRELOAD": try await scratch.library("teller", source)])
      try await agent.start()

      let template: String = "template {\n destination = \"local/in/file\"\n data = \"text\"\n}"
      try await agent.submit("few", shellJob("few", script: "exec sleep 86400", task: template))
      try await until("the template is synced") {
        ["/few/local/in/file)", "/few/local/in)", "/few/local)"].allSatisfy { agent.logText.contains($0) }
      }
      try await agent.stop("few")
      #expect(!agent.logText.contains("syncfs("))

      let prestart: String = """
        task "prepare" {
          driver = "exec"
          lifecycle { hook = "prestart" }
          config {
            command = "/bin/sh"
            args    = ["-c", "cd /alloc/data; touch $(seq 300)"]
          }
          resources { cpu = 20 }
        }
        """
      try await agent.submit("many", shellJob("many", script: "exec sleep 86400", group: prestart))
      try await until("the file system is synced") { agent.logText.contains("syncfs(") }
    }
  }
}
