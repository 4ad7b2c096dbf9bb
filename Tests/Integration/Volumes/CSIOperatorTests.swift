import Codec
import HTTP
import Linux
import Testing

/// Claims that need an operator, with controller and node plugins in separate tasks.
@Suite(.enabled(if: hasLoopDevices, needsLoopDevices), .timeLimit(.minutes(40))) struct CSIOperatorTests {
  @Test func aLostWriterThatNothingCutsOffIsWaitedFor() async throws {
    try await Scratch.with { scratch in
      let cluster = try await CSICluster(
        scratch, clients: ["a", "b"], serverSettings: "min_heartbeat_ttl = \"2s\"\n heartbeat_grace = \"3s\"")
      let (server, lost) = (cluster.server, cluster.clients[0])
      try await cluster.startPlugin(options: ["--no-attach"])
      try await server.succeeds("volume", "create", try cluster.specification("data"))
      try await server.succeeds("volume", "create", try cluster.specification("spare"))
      let preference = "affinity {\n attribute = \"${node.unique.name}\"\n value = \"a\"\n weight = 100\n}"
      for (job, source) in [("app", "data"), ("other", "spare")] {
        try await server.submit(job, cluster.job(job, source: source, group: preference))
        try await cluster.output(of: job, on: "a")
      }
      let node = try #require(try await cluster.claims("data").first?["NodeID"]?.stringValue)
      _ = try cluster.takeCalls()

      // The agent dies and its tasks go on. Garbage collection does not know better than the leader.
      try await lost.kill()
      _ = try await server.allocation(of: "app", being: "lost")
      _ = try await server.allocation(of: "other", being: "lost")
      try await server.succeeds("system", "gc")
      #expect(try await server.allocations(of: "app").count == 1, "the instance still names it")
      let command = "`serai volume detach -namespace default data \(node.prefix(8))`"
      let evaluations = try await server.get("/v1/job/app/evaluations").arrayValue ?? []
      let blocked = try #require(evaluations.first { $0["Status"] == "blocked" }?["ID"]?.stringValue)
      for question in [["job", "why", "app"], ["volume", "status", "data"], ["eval", "status", blocked]] {
        let answer = try await server.succeeds(question[0], question[1], question[2])
        #expect(answer.contains(command), "\(answer)")
      }
      #expect(try await server.serai("volume", "delete", "data").errors.contains(command))
      #expect(try cluster.takeCalls() == [])

      // An operator switches the machine off and says so for one volume.
      try await AgentCgroups(name: lost.cgroup).remove()
      try await server.succeeds("volume", "detach", "data", String(node.prefix(8)))
      #expect(try await cluster.output(on: "b") == "a b")
      #expect(try cluster.takeCalls() == ["b NodeStageVolume", "b NodePublishVolume"])

      // The other one is free when the node is back and has unmounted it.
      #expect(try await cluster.claims("spare").map { $0["NodeID"]?.stringValue } == [node])
      try await lost.start()
      _ = try await server.allocation(of: "other", being: "running")
      let calls = HostProcess.text("\(cluster.store)/calls").split(separator: "\n").filter { $0.hasSuffix("spare") }
      #expect(calls.prefix(2) == ["a NodeUnpublishVolume ext-spare", "a NodeUnstageVolume ext-spare"], "\(calls)")
      for job in ["app", "other"] { try await server.stop(job) }
      try await until("nothing is mounted", orSay: { "\(cluster.mounts)" }) { cluster.mounts.isEmpty }
      for volume in ["data", "spare"] { try await cluster.expectReleased(volume) }
    }
  }

  @Test func twoRegistrationsOfOneVolumeShareItsAttachment() async throws {
    try await Scratch.with { scratch in
      let cluster = try await CSICluster(scratch, clients: ["a"])
      let server = cluster.server
      let mode = "multi-node-multi-writer"
      try await cluster.startPlugin()

      // Both have the name "data" at the provider.
      for (job, source) in [("app", "data"), ("other", "da-ta")] {
        try await server.succeeds("volume", "create", try cluster.specification(source, mode: mode))
        try await server.submit(job, cluster.job(job, source: source, mode: mode))
        try await cluster.output(of: job, on: "a")
      }

      // The plugin refuses to unstage while it has a record of any publication on the node.
      let other = try await server.allocation(of: "other", being: "running")
      try cluster.clear("ext-data.published-a-\(other.id)")
      try await server.stop("app")
      try await until("the first claim is released") { try await cluster.claims("data").isEmpty }
      #expect(Files.exists("\(cluster.store)/ext-data.nodes/a"))

      try await server.stop("other")
      try await cluster.expectReleased("da-ta")
    }
  }

  @Test func separatePluginsCloneDetachAndDeregisterByForce() async throws {
    try await Scratch.with { scratch in
      let cluster = try await CSICluster(scratch, clients: ["a", "b"])
      let server = cluster.server
      // One node runs both, and the other mounts without a controller of its own.
      try await cluster.startPlugin(type: "controller", on: "b")
      try await cluster.startPlugin(type: "node")
      try await server.succeeds("volume", "create", try cluster.specification("data"))
      try await server.submit("app", cluster.job(on: "a"))
      #expect(try await cluster.output(on: "a") == "a")

      let wrong = try await server.serai(
        "volume", "create", try cluster.specification("copy", more: "clone_id = \"x\""))
      #expect(wrong.errors.contains("no volume x"), "\(wrong)")
      try cluster.set("fail-CreateVolume", "ALREADY_EXISTS")
      let taken = try await server.serai("volume", "create", try cluster.specification("copy"))
      #expect(taken.errors.contains("validation:"), "Terraform would repeat it: \(taken)")
      try cluster.clear("fail-CreateVolume")
      try await server.succeeds("volume", "create", try cluster.specification("copy", more: "clone_id = \"ext-data\""))
      try await server.submit("other", cluster.job("other", on: "b", source: "copy"))
      #expect(try await cluster.output(of: "other", on: "b") == "a b")
      #expect(try await server.serai("volume", "deregister", "-force", "copy").errors.contains("is in use"))

      // The nodes cannot unmount, so the claims of the ended allocations stay.
      try cluster.set("fail-NodeUnpublishVolume", "INTERNAL")
      for job in ["app", "other"] { try await server.stop(job) }
      let node = try #require(try await cluster.claims("data").first?["NodeID"]?.stringValue)
      try await server.succeeds("node", "drain", "-enable", "-ignore-system", "-detach", "-yes", node)

      // This node's name begins the id of the claiming node.
      let namesake = String(node.prefix(4))
      try await Agent(scratch, .client(server: server.rpcPort), label: namesake, ownCgroup: true).start()
      try await until("it has registered") { try await server.get("/v1/nodes").arrayValue?.count == 3 }

      for name in ["b", namesake] {
        let unclaimed = try await server.serai("volume", "detach", "data", name)
        #expect(unclaimed.code == 1 && unclaimed.errors.contains("nothing was detached"), "\(unclaimed)")
      }
      #expect(try await server.get("/v1/node/\(node)")["LastDrain"]?["Status"] == "draining", "it is still mounted")

      #expect(try await server.succeeds("volume", "detach", "data", "a").contains("is detached"))
      #expect(try await cluster.claims("data").isEmpty)
      #expect(!Files.exists("\(cluster.store)/ext-data.nodes/a"))
      try await until("the drain is complete") {
        try await server.get("/v1/node/\(node)")["LastDrain"]?["Status"] == "complete"
      }

      #expect(try await server.serai("volume", "deregister", "copy").errors.contains("is in use"))
      try await server.succeeds("volume", "deregister", "-force", "copy")
      #expect(try await server.request(.get, "/v1/volume/csi/copy").status == .notFound)
      #expect(Files.exists("\(cluster.store)/ext-copy.nodes/b"), "nothing is detached")

      try cluster.clear("fail-NodeUnpublishVolume")
      try await until("the nodes have unmounted all the same", orSay: { "\(cluster.mounts)" }) {
        cluster.mounts.isEmpty
      }
      #expect(HostProcess.text("\(cluster.store)/violations") == "")
    }
  }
}
