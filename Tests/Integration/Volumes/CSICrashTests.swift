import Glibc
import Linux
import Testing

/// A single-writer volume moves between two nodes, and each time a process is killed when the plugin has done one step's
/// work and not yet answered. `make test-long NAME=csi-crashes` tries every process at every step.
@Suite(.enabled(if: hasLoopDevices, needsLoopDevices), .timeLimit(.minutes(40))) struct CSICrashTests {
  private enum Victim: CaseIterable { case client, server, plugin }

  private static let steps = [
    "NodeUnpublishVolume", "NodeUnstageVolume", "ControllerUnpublishVolume", "ControllerPublishVolume",
    "NodeStageVolume", "NodePublishVolume",
  ]

  private static var crashes: [(step: String, victim: Victim)] {
    if getenv("SERAI_CSI_ALL_CRASHES") != nil { return steps.flatMap { step in Victim.allCases.map { (step, $0) } } }
    return [("NodeUnstageVolume", .client), ("ControllerPublishVolume", .server), ("NodePublishVolume", .plugin)]
  }

  @Test func noClaimIsStuckAndNoMountIsLeft() async throws {
    try await Scratch.with { scratch in
      let cluster = try await CSICluster(scratch, clients: ["a", "b"])
      try await cluster.startPlugin()
      try await cluster.server.succeeds("volume", "create", try cluster.specification("data"))
      try await cluster.server.submit("app", cluster.job(on: "a"))
      var visited = [try await cluster.output(on: "a")]
      for (step, victim) in Self.crashes {
        let target = visited.last == "a" ? "b" : "a"
        try cluster.set("hold-\(step)")
        try await cluster.server.submit("app", cluster.job(on: target))
        try await crash(victim, at: step, cluster)
        visited.append(target)
        try #require(try await cluster.output(on: target) == visited.joined(separator: " "), "\(victim) at \(step)")
        #expect(try await cluster.claims("data").count == 1, "\(victim) at \(step)")
        #expect(cluster.mounts.count == 2, "\(victim) at \(step): \(cluster.mounts)")
      }
      try await cluster.server.stop("app")
      try await cluster.expectReleased()

      // A step that was begun is undone, although the agent that began it never learned its outcome.
      try cluster.set("hold-NodeStageVolume")
      try await cluster.server.submit("app", cluster.job(on: "a"))
      try await crash(.client, at: "NodeStageVolume", cluster) {
        try await cluster.server.succeeds("job", "stop", "-detach", "-purge", "app")
      }
      try await cluster.expectReleased()
      #expect(try cluster.takeCalls().allSatisfy { !$0.hasSuffix("ForcedDetach") && !$0.hasSuffix("WithoutSecrets") })
    }
  }

  private func crash(
    _ victim: Victim, at step: String, _ cluster: CSICluster, meanwhile: () async throws -> Void = {}
  ) async throws {
    let plugin: Int32 = try await eventually("the plugin is at \(step)") {
      HostProcess.text("\(cluster.store)/held-\(step)").split(separator: "\n").first.flatMap { Int32($0) }
    }
    let client = try #require(
      cluster.clients.first { HostProcess.inside(cgroup: $0.cgroup).contains { $0.pid == plugin } })
    let agent: Agent? = [.client: client, .server: cluster.server][victim]
    if let agent { try await agent.kill() } else { kill(plugin, SIGKILL) }
    try cluster.clear("hold-\(step)")
    try cluster.clear("held-\(step)")
    try await meanwhile()
    try await agent?.start()
  }
}
