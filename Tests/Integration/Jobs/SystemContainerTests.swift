import Linux
import TestKit
import Testing

/// A node that is an unprivileged system container.
@Suite(.enabled(if: Registry.isAvailable, needsRegistry)) struct SystemContainerTests {
  /// Starts an agent in the container and runs jobs there.
  ///
  /// - Parameter setUp: a script that runs before the container is entered.
  /// - Returns: the jobs' output, then the node's status.
  private func run(_ jobs: KeyValuePairs<String, String>, _ scratch: Scratch, setUp: String = "") async throws -> String
  {
    try Files.makeDirectories(scratch.folder + "/guest")
    for (name, text) in jobs { try scratch.write("guest/\(name).hcl", text) }
    try scratch.write(
      "guest/agent.hcl",
      """
      data_dir = "\(scratch.folder)/guest/data"
      plugin "docker" {
        config {
          volumes { enabled = true }
        }
      }
      client {
        cgroup_parent = "\(scratch.name)"
      }
      """)
    try scratch.write(
      "guest/init",
      """
      PATH=\(scratch.folder)/programs:$PATH
      serai agent -dev -config agent.hcl > agent.log 2>&1 &
      until serai node status 2> /dev/null | grep -q ready; do
        kill -0 $! || { cat agent.log; exit 1; }
        sleep 0.1
      done
      for job in \(jobs.map(\.key).joined(separator: " ")); do
        serai job run -wait $job.hcl >&2
        cat data/alloc/*/alloc/logs/$job.std*
      done
      serai node status -self -verbose
      serai operator api "/v1/allocations?task_states=true"
      """)

    // The container's root may be unable to reach the build directory by its own path.
    let script: String = """
      mkdir programs; mount --bind \(Files.parent(of: try Programs.path("serai"))) programs
      \(setUp)
      cd guest
      exec python3 \(Programs.packageFolder)/Tests/Support/SystemContainer/enter.py \(scratch.name) sh -e init
      """
    let outcome = try await scratch.run("/usr/bin/unshare", ["-m", "sh", "-ec", script])
    try #require(outcome.code == 0, "\(outcome)")
    return outcome.output
  }

  @Test func programsAndContainersRun() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch, layer: "rm bin/setpriv; mknod node c 1 3; mkdir old; touch old/file")
      try await scratch.shell("chmod a+r \(image.archive)")

      let zeros: String = "$(echo lost > /dev/null && head -c 3 /dev/zero | wc -c)"
      let inImage: String = "rm -r /old; mkdir /old; echo box \(zeros) $(ls /old; ls /bin | grep setpriv)"
      let output: String = try await run(
        [
          "raw": shellJob("raw", type: "batch", script: "echo raw $(id -u)", driver: "raw_exec"),
          "exec": shellJob("exec", type: "batch", script: "echo exec $(id -u) \(zeros) $(ls -l /dev | grep -c ^c)"),
          "box": image.job("box", inImage, network: "none"),
        ], scratch)

      #expect(output.hasPrefix("raw 0\nexec 65534 3 6\nbox 3\n"), "\(output)")
      #expect(output.contains("without device rules"))
      #expect(output.contains("cannot map ids: it is an unprivileged container"), "\(output)")
    }
  }

  @Test func withoutNestingRawExecRunsAndTheOthersSayWhy() async throws {
    try await Scratch.with { scratch in
      let job: String = shellJob("raw", type: "batch", script: "echo raw", driver: "raw_exec")
      // A container that sees only a part of /sys may not mount another.
      let output: String = try await run(["raw": job], scratch, setUp: "mount -t tmpfs cover /sys/kernel")

      #expect(output.hasPrefix("raw\n"), "\(output)")
      #expect(output.split(separator: "\n").contains { $0.hasPrefix("exec") && $0.contains("nesting") }, "\(output)")
    }
  }
}
