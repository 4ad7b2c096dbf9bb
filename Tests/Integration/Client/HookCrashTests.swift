import Codec
import Glibc
import HTTP
import Linux
import Testing

/// An agent that is killed between any two hooks leaves the next one able to go on.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct HookCrashTests {
  /// Preloaded into the agent: kills it in the write of a "finished a hook" trace line, once for each hook and step.
  /// After every other hook the queued database writes get time to reach the disk first.
  /// `KILL_ONLY` names the hooks and steps, if not all.
  static let killer: String = """
    #define _GNU_SOURCE
    #include <signal.h>
    #include <stdio.h>
    #include <stdlib.h>
    #include <string.h>
    #include <sys/stat.h>
    #include <sys/syscall.h>
    #include <unistd.h>
    ssize_t write(int fd, const void *bytes, size_t count) {
      ssize_t written = syscall(SYS_write, fd, bytes, count);
      if (fd != 2 || !memmem(bytes, count, "finished a hook", 15)) return written;
      char line[512], hook[64], step[64], path[512];
      snprintf(line, sizeof line, "%.*s", (int)count, (const char *)bytes);
      const char *fields = strstr(line, "hook=");
      if (!fields || sscanf(fields, "hook=%63s step=%63s", hook, step) != 2) abort();
      snprintf(path, sizeof path, "%s/%s.%s", getenv("KILLED_AFTER"), step, hook);
      const char *only = getenv("KILL_ONLY");
      if (only && !strstr(only, strrchr(path, '/') + 1)) return written;
      if (mkdir(path, 0700) != 0) return written;
      struct stat folder;
      if (stat(getenv("KILLED_AFTER"), &folder) == 0 && folder.st_nlink % 2) usleep(30000);
      kill(getpid(), SIGKILL);
      for (;;) pause();
    }
    """

  private static func job(artifact: String) -> String {
    shellJob(
      "hooked",
      script: """
        echo "$GREETING $(cat /secrets/token) $(cat /local/file)"
        exec sleep 86400
        """, group: "network {\n port \"http\" {}\n}",
      task: """
        artifact {
          source = "\(artifact)"
        }
        template {
          data        = "GREETING=hello"
          destination = "local/env"
          env         = true
        }
        template {
          data        = "secret"
          destination = "secrets/token"
        }
        service {
          name     = "hooked"
          provider = "nomad"
          port     = "http"
          tags     = ["${GREETING}"]
        }
        """)
  }

  @Test func anAllocationRunsOnceAndEndsWhateverHookTheAgentIsKilledAfter() async throws {
    try await Scratch.with { scratch in
      let files = try FileServer(scratch, ["/file": Array("fetched".utf8)])
      let server = try Agent(scratch, .server, label: "server", serverSettings: "heartbeat_grace = \"10m\"")
      try await server.start()
      let marks = "\(scratch.folder)/killed-after"
      try Files.makeDirectories(marks, permissions: 0o700)
      let client = try Agent(
        scratch, .client(server: server.rpcPort), label: "client",
        environment: ["LD_PRELOAD": try await scratch.library("killer", Self.killer), "KILLED_AFTER": marks],
        launcher: ["/bin/sh", "-c", "exec \"$@\" -log-level=trace", "sh"])
      func kills() throws -> [String] { try FileDescriptor.open(marks, [.directory]).entries().map(\.name) }
      var restarts = 0
      /// Starts the client again after each kill.
      func carryOn(until what: String, _ condition: () async throws -> Bool) async throws {
        try await until(what, within: 300, orSay: { String(client.logText.suffix(3000)) }) {
          try #require(strstr(client.logText, "failed to start the agent") == nil)
          // The condition may have become true by a kill.
          let holds = try await condition()
          guard try kills().count > restarts else { return holds }
          _ = try await client.waitForEnd()
          restarts += 1
          try client.launch()
          return false
        }
      }
      try await client.start()
      try await server.submit("hooked", Self.job(artifact: files.address + "/file"))
      try await carryOn(until: "the task runs") {
        try await server.allocations(of: "hooked").first?.status == "running"
      }
      let allocation = try await server.allocation(of: "hooked", being: "running")
      try await until("the task has all that its hooks provide") {
        try await server.log(allocation, "hooked") == "hello secret fetched\n"
      }
      try await until("the service is registered with the template's variable") {
        try await server.get("/v1/service/hooked").arrayValue?.first?["Tags"] == ["hello"]
      }

      try await server.succeeds("job", "stop", "-detach", "hooked")
      try await carryOn(until: "the last hook is undone") { try kills().contains("postrun.namespace") }
      let ended = try await server.allocation(of: "hooked", being: "complete")
      try await client.waitUntilHealthy()
      #expect(try await server.allocations(of: "hooked").map(\.id) == [allocation.id])
      #expect(ended.task.restarts == 0 && !ended.task.failed, "\(ended.task.messages)")
      #expect(try Files.readText("\(client.dataFolder)/alloc/\(ended.id)/alloc/logs/hooked.stdout.0").count == 21)
      #expect(try await server.get("/v1/service/hooked").arrayValue == [])
      try await until("no process of the task is left") { HostProcess.tasks(cgroup: scratch.name).isEmpty }
      for hook in ["secrets", "devices", "artifacts", "template", "task_services"] {
        for step in ["prerun", "exited", "postrun"] { #expect(try kills().contains("\(step).\(hook)")) }
      }
    }
  }
}
