import Codec
import Glibc
import Linux
import Testing

/// Cores of several NUMA nodes, from what the kernel tells to the tasks' control groups. The hosts that tests run on have one
/// NUMA node mostly: the agent sees others in the place of `/sys/devices/system/node`, in a mount namespace of its own.
@Suite(
  .enabled(if: isRoot, needsRoot),
  .enabled(if: sysconf(Int32(_SC_NPROCESSORS_ONLN)) > 1, "two NUMA nodes need two cores"), .timeLimit(.minutes(10)))
struct NUMATests {
  private func job(_ name: String, cores: Int, affinity: String) -> String {
    """
    job "\(name)" {
      type = "batch"
      group "g" {
        task "t" {
          driver = "exec"
          config {
            command = "/bin/grep"
            args    = ["Cpus_allowed_list", "/proc/self/status"]
          }
          resources {
            cores  = \(cores)
            memory = 64
            numa {
              affinity = "\(affinity)"
            }
          }
        }
      }
    }

    """
  }

  @Test func aTaskGetsItsCoresOnOneNodeWhereItRequiresThat() async throws {
    try await Scratch.with { scratch in
      // Each has one of the first two cores.
      for node in 0...1 {
        try Files.makeDirectories("\(scratch.folder)/nodes/node\(node)", permissions: 0o755)
        _ = try scratch.write("nodes/node\(node)/cpulist", "\(node)\n")
      }
      let mount = "mount --bind \(scratch.folder)/nodes /sys/devices/system/node && exec \"$@\""
      let agent = try Agent(
        scratch, .development,
        launcher: ["/usr/bin/unshare", "--mount", "--propagation", "slave", "/bin/sh", "-c", mount, "sh"])
      try await agent.start()
      let id = try #require(try await agent.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue)
      let topology = try await agent.get("/v1/node/\(id)")["NodeResources"]?["Processors"]?["Topology"]
      try #require(
        topology?["Cores"]?.arrayValue?.compactMap { $0["NodeID"]?.intValue } == [0, 1], "\(topology ?? .null)")

      try await agent.submit("required", job("required", cores: 2, affinity: "require"))
      try await until("nothing has two cores on one NUMA node") {
        try await agent.get("/v1/job/required/evaluations").arrayValue?.contains { $0["Status"] == "blocked" } == true
      }
      try #require(try await agent.allocations(of: "required").isEmpty)
      try await agent.stop("required")

      for (affinity, cores, expected) in [("prefer", 2, ["0-1"]), ("none", 2, ["0-1"]), ("require", 1, ["0", "1"])] {
        let name = "\(affinity)-\(cores)"
        try await agent.submit(name, job(name, cores: cores, affinity: affinity))
        let done = try await agent.allocation(of: name, being: "complete")
        let allowed = try await agent.log(done, "t").split(whereSeparator: \.isWhitespace).last.map(String.init)
        #expect(expected.contains(allowed ?? ""), "\(name): \(allowed ?? "")")
      }
    }
  }
}
