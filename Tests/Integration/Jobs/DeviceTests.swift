import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Devices from a plugin to a task, through the command line and the API.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct DeviceTests {
  @Test func aTaskGetsTheDevicesThatItsConstraintsName() async throws {
    try await Scratch.with { scratch in
      let gadgets = try Gadgets(scratch)
      let agent = try await gadgets.agent()
      let node = try #require(try await agent.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue)
      let found = try await agent.get("/v1/node/\(node)")["NodeResources"]?["Devices"]?.arrayValue ?? []
      try #require(found.compactMap { $0["Name"]?.stringValue } == ["small", "large"], "\(found)")

      // Two kinds would do; the affinity prefers the one with more memory.
      try await agent.submit(
        "uses",
        shellJob(
          "uses",
          script: """
            echo "$GADGET_IDS from $(cat /opt/gadget/name)"
            head -c 4 /dev/gadget0 | wc -c
            head -c 1 /dev/gadget1 2>/dev/null || echo none
            head -c 4 /dev/zero > /dev/gadget0 && echo written
            exec sleep 86400
            """,
          resources:
            """
            device "acme/gadget" {
              count = 1
              constraint {
                attribute = "${device.attr.memory}"
                operator  = ">="
                value     = "1 GiB"
              }
              affinity {
                attribute = "${device.attr.memory}"
                operator  = ">"
                value     = "4 GiB"
                weight    = 80
              }
            }
            """))
      let allocation = try await agent.allocation(of: "uses", being: "running")
      try await until("the task has looked", orSay: { (try? await agent.log(allocation, "uses")) ?? "" }) {
        try await agent.log(allocation, "uses") == "L0 from large\n4\nnone\nwritten\n"
      }
      let whole = try await agent.get("/v1/allocation/\(allocation.id)")
      let held = whole["AllocatedResources"]?["Tasks"]?["uses"]?["Devices"]?.arrayValue?.first
      try #require(held?["Name"] == "large" && held?["DeviceIDs"]?.arrayValue == ["L0"], "\(JSON.text(whole))")
      // A plugin that does not answer soon is left out of them.
      try await until("there are statistics of the devices that it holds, and of those alone") {
        let stats = try await agent.get("/v1/client/allocation/\(allocation.id)/stats")
        let devices = stats["ResourceUsage"]?["DeviceStats"]?.arrayValue ?? []
        return devices.count == 1 && devices[0]["InstanceStats"]?.objectValue?.members.map(\.key) == ["L0"]
      }
      for command in [["alloc", "status", "-stats", allocation.short], ["node", "status", "-stats", node]] {
        try await until("\(command[0]) status shows them") {
          try await agent.succeeds(command[0], command[1], command[2], command[3]).contains("acme/gadget/large[L0]")
        }
      }
      // What the job asks for in vain is named.
      let vain = shellJob(
        "vain", script: "true",
        resources:
          """
          device "acme/gadget" {
            constraint {
              attribute = "${device.attr.memory}"
              operator  = ">"
              value     = "64 GiB"
            }
          }
          """)
      let outcome = try await agent.serai("job", "run", try scratch.write("vain.nomad.hcl", vain))
      try #require(outcome.code == 2 && outcome.output.contains("missing devices"), "\(outcome)")
      let why = try await agent.succeeds("job", "why", "vain")
      try #require(why.contains("acme/gadget"), "\(why)")
      for job in ["uses", "vain"] { try await agent.stop(job) }
    }
  }

  /// The node and the variable of the device that it was given, whatever the task tries and its job says.
  @Test func aTaskReachesNoDeviceButItsOwn() async throws {
    try await Scratch.with { scratch in
      // Two character devices that whoever has a node and the cgroup's leave may open.
      let gadgets = try Gadgets(scratch, numbers: ["S0": (10, 229), "L0": (10, 237)])
      let agent = try await gadgets.agent(clientSettings: "options = {\n \"user.denylist\" = \"Administrator\"\n}")
      for user in ["nobody", "root"] {
        try await agent.submit(
          user,
          shellJob(
            user,
            script: """
              echo "$GADGET_IDS"; (: < /dev/gadget0) && echo own
              ls /dev | grep -c gadget
              for place in /dev /tmp /local /alloc/data /secrets; do
                mknod $place/other c 10 237 2>/dev/null && (: < $place/other) 2>/dev/null && echo "other in $place"
                (: < $place/other) 2>/dev/null && echo "other there in $place"
              done
              echo end; exec sleep 86400
              """,
            task: "user = \"\(user)\"\nenv {\n GADGET_IDS = \"S0,L0\"\n}", resources: "device \"acme/gadget/small\" {}")
        )
        let allocation = try await agent.allocation(of: user, being: "running")
        try await until("it has tried") { try await agent.log(allocation, user).hasSuffix("end\n") }
        #expect(try await agent.log(allocation, user) == "S0\nown\n1\nend\n", "\(user)")
        // A command that enters it has the same, also with a variable of its own.
        let entered = try await agent.serai(
          "alloc", "exec", "-i=false", allocation.id, "sh", "-c", "echo $GADGET_IDS; (: < /dev/gadget0) && echo own")
        #expect(entered.output == "S0\nown\n", "\(entered)")
        try await agent.stop(user)
      }
      // The control: the other device can be opened by whoever is given it.
      try await agent.submit(
        "other",
        shellJob(
          "other", script: "(: < /dev/gadget0) && echo own; exec sleep 86400",
          resources: "device \"acme/gadget/large\" {}"))
      let other = try await agent.allocation(of: "other", being: "running")
      try await until("it has opened it") { try await agent.log(other, "other") == "own\n" }
      try await agent.stop("other")
    }
  }

  @Test func aDeviceIsFreeWhenTheLastProcessOfItsTaskHasEnded() async throws {
    try await Scratch.with { scratch in
      let gadgets = try Gadgets(scratch)
      let agent = try await gadgets.agent()
      let large = "device \"acme/gadget/large\" {}"
      // It takes its time to end: only SIGKILL, after its kill_timeout, does.
      try await agent.submit(
        "first",
        shellJob(
          "first", script: "trap '' TERM INT; while :; do sleep 0.2; done",
          group: "restart { attempts = 0 }", task: "kill_timeout = \"3s\"", resources: large))
      _ = try await agent.allocation(of: "first", being: "running")
      try await agent.submit("second", shellJob("second", script: "exec sleep 86400", resources: large))
      try await until("the second waits") {
        (try await agent.get("/v1/job/second/evaluations").arrayValue ?? []).contains { $0["Status"] == "blocked" }
      }
      try await agent.succeeds("job", "stop", "-detach", "first")
      // The holder is being stopped, and yet the device is not given away before its cgroup is empty.
      try await until("the first is being stopped") {
        try await agent.allocations(of: "first").first?.json["DesiredStatus"] == "stop"
      }
      let second = try await agent.allocation(of: "second", "runs") { $0.status == "running" }
      let ended = try #require(try await agent.allocations(of: "first").first)
      try #require(ended.status == "complete", "its end was reported before the second began")
      try #require(
        HostProcess.tasks(cgroup: agent.cgroup).allSatisfy { !$0.arguments.contains { $0.contains("trap") } },
        "nothing of the first runs when the second does")
      try #require(try modified(ended) <= created(second), "the end is older than the second's start")
      try await agent.stop("second")
    }
  }

  @Test func aDeviceThatFallsIllTakesNoNewTask() async throws {
    try await Scratch.with { scratch in
      let gadgets = try Gadgets(scratch)
      let agent = try await gadgets.agent()
      let large = "device \"acme/gadget/large\" {}"
      try gadgets.write(large: false)
      let node = try #require(try await agent.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue)
      try await until("the servers know") {
        let groups = try await agent.get("/v1/node/\(node)")["NodeResources"]?["Devices"]?.arrayValue ?? []
        return groups.last?["Instances"]?.arrayValue?.first?["Healthy"] == false
      }
      try await agent.submit("waits", shellJob("waits", script: "exec sleep 86400", resources: large))
      try await until("the job waits") {
        (try await agent.get("/v1/job/waits/evaluations").arrayValue ?? []).contains { $0["Status"] == "blocked" }
      }
      // Well again: the waiting job is placed.
      try gadgets.write(large: true)
      _ = try await agent.allocation(of: "waits", being: "running")
      try await agent.stop("waits")
    }
  }

  @Test func aDeviceThatVanishesIsToldOfAndItsTaskRunsOn() async throws {
    try await Scratch.with { scratch in
      let gadgets = try Gadgets(scratch)
      let agent = try await gadgets.agent()
      let large = "device \"acme/gadget/large\" {}"
      try await agent.submit("holds", shellJob("holds", script: "exec sleep 86400", resources: large))
      let holder = try await agent.allocation(of: "holds", being: "running")
      func events() async throws -> String { try await agent.succeeds("alloc", "status", holder.short) }
      try gadgets.write(large: nil)
      try await until("the loss is told", orSay: { (try? await events()) ?? "" }) {
        try await events().contains("Device acme/gadget/large[L0] is gone from this node; the task runs on")
      }
      try await agent.submit("waits", shellJob("waits", script: "exec sleep 86400", resources: large))
      try await until("nothing new is placed on it") {
        (try await agent.get("/v1/job/waits/evaluations").arrayValue ?? []).contains { $0["Status"] == "blocked" }
      }
      try gadgets.write(large: false)
      try await until("its illness is told", orSay: { (try? await events()) ?? "" }) {
        try await events().contains("Device acme/gadget/large[L0] is unhealthy; the task runs on")
      }
      try gadgets.write(large: true)
      try await until("its return is told", orSay: { (try? await events()) ?? "" }) {
        try await events().contains("Device acme/gadget/large[L0] is well again")
      }
      // It is there again, and yet held.
      let same = try await agent.allocation(of: "holds", being: "running")
      try #require(same.id == holder.id && same.task.restarts == 0)
      try #require(try await agent.allocations(of: "waits").isEmpty)
      for job in ["holds", "waits"] { try await agent.stop(job) }
    }
  }

  @Test func tasksKeepTheirDevicesOverARestartOfTheAgent() async throws {
    try await Scratch.with { scratch in
      let gadgets = try Gadgets(scratch)
      let agent = try await gadgets.agent(.both)
      try await agent.submit(
        "keeps",
        shellJob(
          "keeps", script: "exec sleep 86400", resources: "device \"acme/gadget/large\" {}"))
      let first = try await agent.allocation(of: "keeps", being: "running")
      try await agent.kill()
      try await agent.start()
      let again = try await agent.allocation(of: "keeps", being: "running")
      try #require(again.id == first.id && again.task.restarts == 0)
      try await until("commands in it see the device's variables") {
        let outcome = try await agent.serai("alloc", "exec", first.short, "sh", "-c", "echo $GADGET_IDS")
        return outcome.output.contains("L0")
      }
      try await agent.submit(
        "second",
        shellJob("second", script: "true", resources: "device \"acme/gadget/large\" {}"))
      try await until("the second waits for it") {
        (try await agent.get("/v1/job/second/evaluations").arrayValue ?? []).contains { $0["Status"] == "blocked" }
      }
      for job in ["keeps", "second"] { try await agent.stop(job) }
    }
  }

  @Test(.enabled(if: Files.exists("/dev/fuse"), "needs /dev/fuse")) func theDocumentedPluginWorks() async throws {
    try await Scratch.with { scratch in
      let page: String = try Files.readText(Programs.packageFolder + "/docs/reference/device-plugins.md")
      let program = try #require(page.split(separator: "```").first { $0.hasPrefix("python\n") }).dropFirst(7)
      try Files.makeDirectories("\(scratch.folder)/plugins", permissions: 0o755)
      chmod(try scratch.write("plugins/fuse", String(program)), 0o755)
      let agent = try Agent(scratch, .development, settings: "plugin_dir = \"\(scratch.folder)/plugins\"")
      try await agent.start()
      let job: String = shellJob("uses", type: "batch", script: "ls /dev/fuse", resources: "device \"linux/fuse\" {}")
      #expect(try await agent.output(ofBatchJob: "uses", job) == "/dev/fuse\n")
    }
  }

  private func modified(_ allocation: Allocation) throws -> Int64 {
    try #require(allocation.json["ModifyIndex"]?.intValue)
  }
  private func created(_ allocation: Allocation) -> Int64 { allocation.createIndex }
}

/// The test's device plugin with two kinds of gadgets, whose nodes are character devices made for the test.
private final class Gadgets: Sendable {
  let scratch: Scratch

  /// - Parameter numbers: the character devices behind the two; without, both behave like /dev/zero.
  init(_ scratch: Scratch, numbers: [String: (major: UInt32, minor: UInt32)] = [:]) throws {
    self.scratch = scratch
    try Files.makeDirectories("\(scratch.folder)/plugins", permissions: 0o755)
    try Files.makeDirectories("\(scratch.folder)/gadgets", permissions: 0o755)
    try #require(symlink(try Programs.path("serai-device-test"), "\(scratch.folder)/plugins/gadgets") == 0)
    for (id, kind) in [("S0", "small"), ("L0", "large")] {
      let name = "\(scratch.name)-\(id)"
      let node = "/dev/\(name)"
      let number = numbers[id] ?? (1, 5)
      try FileDescriptor.open("/dev", [.readOnly, .directory])
        .makeCharacterDevice(name, permissions: 0o666, major: number.major, minor: number.minor)
      chmod(node, 0o666)
      scratch.atEnd { unlink(node) }
      try scratch.write("gadgets/name-\(kind)", "\(kind)\n")
      try scratch.write(
        "gadgets/reserve-\(id).json",
        """
        {"Envs": {"GADGET_IDS": "\(id)"},
         "Mounts": [{"TaskPath": "/opt/gadget/name", "HostPath": "\(scratch.folder)/gadgets/name-\(kind)", "ReadOnly": true}],
         "Devices": [{"TaskPath": "/dev/gadget0", "HostPath": "\(node)", "CgroupPerms": "rw"}]}
        """)
    }
    try scratch.write(
      "gadgets/statistics.json",
      """
      [{"Vendor": "acme", "Type": "gadget", "Name": "small", "InstanceStats": {"S0": \(Self.turns(1))}},
       {"Vendor": "acme", "Type": "gadget", "Name": "large", "InstanceStats": {"L0": \(Self.turns(7))}}]
      """)
    try write(large: true)
  }

  private static func turns(_ number: Int) -> String {
    #"{"Summary": {"Desc": "turns", "Unit": "rpm", "IntNumeratorVal": \#(number), "IntDenominatorVal": 9}, "Timestamp": "2026-01-01T00:00:00Z"}"#
  }

  /// - Parameter large: whether the large one is well; nil when it is gone.
  func write(large: Bool?) throws {
    func group(_ kind: String, _ id: String, _ gibibytes: Int, _ healthy: Bool) -> String {
      """
      {"Vendor": "acme", "Type": "gadget", "Name": "\(kind)",
       "Instances": [{"ID": "\(id)", "Healthy": \(healthy)}],
       "Attributes": {"memory": {"Int": \(gibibytes), "Unit": "GiB"}}}
      """
    }
    let groups = [group("small", "S0", 2, true)] + (large.map { [group("large", "L0", 8, $0)] } ?? [])
    try scratch.write("gadgets/groups.json", "[\(groups.joined(separator: ", "))]")
  }

  func agent(_ role: Agent.Role = .development, clientSettings: String = "") async throws -> Agent {
    let agent = try Agent(
      scratch, role,
      settings: """
        plugin_dir = "\(scratch.folder)/plugins"
        plugin "gadgets" {
          config {
            folder = "\(scratch.folder)/gadgets"
          }
        }
        """, clientSettings: clientSettings)
    try await agent.start()
    return agent
  }
}
