import Codec
import Testing

/// Sweeps, launchers and checkpoints, with real agents.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct TrainingJobTests {
  private static let once = "restart { attempts = 0 }\nreschedule { attempts = 0 }\n"

  @Test func aSweepRunsEachRowOnceAndRetriesOnlyFailures() async throws {
    try await Scratch.with { scratch in
      let user = Operator(agent: try await Agent.development(scratch))
      func register(_ script: String) async throws {
        let job = shellJob("fit", type: "batch", script: script, group: Self.once)
        let parameters = "parameterized { meta_required = [\"rate\"] }\ngroup \"fit\""
        try await user.agent.submit("fit", job.replacing("group \"fit\"", with: parameters))
      }
      func sweep(_ text: String, _ flags: String...) async throws -> Outcome {
        try await user.run(
          ["job", "dispatch", "-each", try scratch.write("rows.csv", text), "-wait"] + flags + ["fit"])
      }

      try await register("test $NOMAD_META_rate != 2")
      let first = try await sweep("rate\n1\n2\n")
      #expect(first.code == 1 && first.output.contains("1 succeeded, 1 failed, 0 to go"), "\(first)")
      #expect(first.output.contains("rate=2") && !first.output.contains("rate=1"), "\(first)")

      let longer = try await sweep("rate\n3\n2\n1\n")
      #expect(longer.code == 1 && longer.output.contains("Dispatched 1 of 3 rows"), "\(longer)")

      try await register("true")
      let retry = try await sweep("rate\n3\n2\n1\n", "-retry-failed")
      #expect(retry.code == 0 && retry.output.contains("3 succeeded"), "\(retry)")
      #expect(try await user.agent.get("/v1/job/fit/summary")["Children"]?["Dead"] == 4)
    }
  }

  @Test func workResumesFromItsCheckpointAfterTheTimeLimit() async throws {
    try await Scratch.with { scratch in
      let user = Operator(agent: try await Agent.development(scratch))
      let script = """
        [ -e /alloc/data/state ] && exec echo "attempt $NOMAD_ATTEMPT resumes $(cat /alloc/data/state)"
        trap 'echo $NOMAD_ATTEMPT >/alloc/data/state; exit 0' USR1
        sleep 600 & wait
        """
      let group = Self.once + "max_run_duration = \"65s\"\ncheckpoint {}\nephemeral_disk { sticky = true }"
      let job = shellJob("train", type: "batch", script: script, group: group)
      let outcome = try await user.run(["job", "run", "-wait", try scratch.write("job.hcl", job)])
      #expect(outcome.code == 0 && outcome.output.contains("attempt 2 resumes 1"), "\(outcome)")
    }
  }

  @Test func theDiskOfFailedWorkOutlastsGarbageCollection() async throws {
    try await Scratch.with { scratch in
      let user = Operator(agent: try await Agent.development(scratch))
      func run(_ script: String) async throws -> Outcome {
        let group = Self.once + "ephemeral_disk { sticky = true }"
        let job = shellJob("train", type: "batch", script: script, group: group)
        return try await user.run(["job", "run", "-wait", try scratch.write("job.hcl", job)])
      }

      #expect(try await run("touch /alloc/data/state; exit 1").code != 0)
      try await user.expect("serai system gc")
      #expect(try await run("test -e /alloc/data/state").code == 0)
    }
  }

  @Test func oneCommandRunsOnSeveralNodesAndEndsWithItsLeader() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      for label in ["one", "two"] {
        try await Agent(scratch, .client(server: server.rpcPort), label: label, ownCgroup: true).start()
      }
      func run(_ script: String) async throws -> Outcome {
        try await Operator(agent: server).run(["task", "run", "-nodes", "2", "--", "/bin/sh", "-c", script])
      }

      let served = try await run("[ $NODE_RANK = 0 ] || exec sleep 600; echo $PET_NNODES nodes, rank $PET_NODE_RANK")
      #expect(served.code == 0 && served.output == "2 nodes, rank 0\n", "\(served)")

      let broken = try await run("[ $NODE_RANK = 0 ] && exec sleep 600; echo no data >&2; exit 3")
      #expect(
        broken.code != 0 && broken.errors.contains("Exit Code: 3") && broken.errors.contains("no data"), "\(broken)")
    }
  }
}
