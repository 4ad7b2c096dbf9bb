import Codec
import Testing

@testable import CommandLine

/// The texts that people read, against agents' answers. Sections, columns and spellings are those of Nomad's own program.
@Suite(.timeLimit(.minutes(10))) struct OutputTests {
  /// Placements are explained where there was something to choose; a system job's are not, and get no empty heading.
  @Test(arguments: [
    (#"{"NodesEvaluated": 3}"#, false),
    (#"{"ScoreMetaData": [{"NodeID": "\#(Canned.node)", "Scores": {"binpack": 0.5}, "NormScore": 0.25}]}"#, true),
  ]) func placementMetricsAreShownWhereThereAreSome(metrics: String, isShown: Bool) async throws {
    let whole = Canned.wholeAllocation.dropLast() + #", "Metrics": \#(metrics)}"#
    let (outcome, _) = try await FakeAgent.run(
      ["alloc", "status", "-verbose", "ef92"],
      [
        "GET /v1/allocations": [.init("[\(Canned.allocationStub)]")],
        "GET /v1/allocation/\(Canned.allocation)": [.init(String(whole))],
        "GET /v1/client/allocation/\(Canned.allocation)/stats": [.init(Canned.usage)],
      ])
    #expect(outcome.status == 0 && outcome.errors == "")
    #expect(outcome.output.contains("Placement Metrics") == isShown)
    #expect(outcome.output.contains("\(Canned.node)  0.5      0.25\n") == isShown)
  }

  /// A script that waits until a node is empty succeeds on one that is.
  @Test func thereIsNothingToFollowOnANodeThatIsNotDrained() async throws {
    let node = #"{"ID": "\#(Canned.node)", "Name": "client1"}"#
    let (outcome, _) = try await FakeAgent.run(
      ["node", "drain", "-monitor", "0959"],
      ["GET /v1/nodes": [.init("[\(node)]")], "GET /v1/node/\(Canned.node)": [.init(node)]])
    #expect(outcome.output == "No drain strategy set\n" && outcome.errors == "" && outcome.status == 0)
  }

  @Test func whomAnAllocationPreemptedIsToldOnItsSideToo() async throws {
    let whole = Canned.wholeAllocation.dropLast() + #", "PreemptedAllocations": ["\#(Canned.deployment)"]}"#
    let (outcome, _) = try await FakeAgent.run(
      ["alloc", "status", "ef92"],
      [
        "GET /v1/allocations": [.init("[\(Canned.allocationStub)]")],
        "GET /v1/allocation/\(Canned.allocation)": [.init(String(whole))],
        "GET /v1/client/allocation/\(Canned.allocation)/stats": [.init(Canned.usage)],
      ])
    #expect(outcome.output.split(separator: "\n").contains { $0.hasPrefix("Preempted ") && $0.hasSuffix("= f7b6bd26") })
  }

  @Test func aDeploymentsNewStateIsToldWithItsWholeID() async throws {
    let (outcome, _) = try await FakeAgent.run(
      ["deployment", "pause", "f7b6bd26"],
      [
        "GET /v1/deployments": [.init("[\(Canned.deployment("running"))]")],
        "GET /v1/deployment/\(Canned.deployment)": [.init(Canned.deployment("running"))],
        "PUT /v1/deployment/pause/\(Canned.deployment)": [.init(#"{"EvalID": ""}"#)],
      ])
    #expect(outcome.output == "Deployment \"\(Canned.deployment)\" paused\n" && outcome.status == 0)
  }

  @Test func aScalingTargetIsReadFromTheNamespaceDown() async throws {
    let policy = """
      {"ID": "\(Canned.evaluation)", "Enabled": true, "Type": "horizontal",
       "Target": {"Group": "web", "Job": "hello", "Namespace": "default"}}
      """
    let (outcome, _) = try await FakeAgent.run(
      ["scaling", "policy", "list"], ["GET /v1/scaling/policies": [.init("[\(policy)]")]])
    #expect(outcome.output.contains("  Namespace:default,Job:hello,Group:web\n"))
  }

  @Test func jobStatusLists() async throws {
    let (outcome, agent) = try await FakeAgent.run(["job", "status"], ["GET /v1/jobs": [.init(Canned.jobs)]])
    #expect(
      outcome.output == """
        ID     Type     Priority  Status   Submit Date
        hello  service  50        running  2026-07-23T12:22:08Z

        """)
    #expect(outcome.status == 0 && outcome.errors == "" && agent.asked == ["GET /v1/jobs", "GET /v1/jobs/health"])
    let none = try await FakeAgent.run(["status"], ["GET /v1/jobs": ["[]"]]).outcome
    #expect(none.output == "No running jobs\n")
  }

  @Test func jobStatusShowsOne() async throws {
    let (outcome, _) = try await FakeAgent.run(
      ["job", "status", "hel"],
      [
        "GET /v1/jobs": [.init(Canned.jobs)], "GET /v1/job/hello": [.init(Canned.job)],
        "GET /v1/job/hello/summary": [.init(Canned.summary)], "GET /v1/job/hello/evaluations": ["[]"],
        "GET /v1/job/hello/deployment": [.init(Canned.deployment("successful"))],
        "GET /v1/job/hello/allocations": [.init("[\(Canned.allocationStub)]")],
      ])
    #expect(outcome.errors == "")
    #expect(
      outcome.output == """
        ID            = hello
        Name          = hello
        Submit Date   = 2026-07-23T12:22:08Z
        Type          = service
        Priority      = 50
        Datacenters   = dc1
        Namespace     = default
        Node Pool     = default
        Status        = running
        Periodic      = false
        Parameterized = false

        Summary
        Task Group  Queued  Starting  Running  Failed  Complete  Lost  Unknown
        example     0       0         1        1       13        0     0

        Latest Deployment
        ID          = f7b6bd26
        Status      = successful
        Description = Deployment completed successfully

        Deployed
        Task Group  Desired  Placed  Healthy  Unhealthy  Progress Deadline
        example     1        1       1        0          2026-07-23T12:32:22Z

        Allocations
        ID        Node ID   Task Group  Version  Desired  Status   Created     Modified
        ef92c6bb  09592e86  example     27       run      running  13m17s ago  12m59s ago

        """)
  }

  @Test func allocStatusShowsOne() async throws {
    let (outcome, agent) = try await FakeAgent.run(
      ["alloc", "status", "ef92c6bb"],
      [
        "GET /v1/allocations": [.init("[\(Canned.allocationStub)]")],
        "GET /v1/allocation/\(Canned.allocation)": [.init(Canned.wholeAllocation)],
        "GET /v1/client/allocation/\(Canned.allocation)/stats": [.init(Canned.usage)],
      ])
    #expect(agent.asked.first == "GET /v1/allocations?prefix=ef92c6bb&namespace=%2A")
    #expect(outcome.errors == "")
    #expect(
      outcome.output == """
        ID                  = ef92c6bb-fcd4-54a5-4253-536e33f0d2a1
        Eval ID             = 0302ca06
        Name                = hello.example[0]
        Node ID             = 09592e86
        Node Name           = client1
        Job ID              = hello
        Job Version         = 27
        Client Status       = running
        Client Description  = Tasks are running
        Desired Status      = run
        Desired Description = <none>
        Created             = 13m17s ago
        Modified            = 12m59s ago
        Deployment ID       = f7b6bd26
        Deployment Health   = healthy

        Allocation Addresses:
        Label  Dynamic  Address
        *http  yes      172.30.200.189:5678

        Task "server" is "running"
        Task Resources:
        CPU        Memory           Disk     Addresses
        2/100 MHz  788 KiB/128 MiB  300 MiB  http: 172.30.200.189:5678

        Task Events:
        Started At     = 2026-07-23T12:22:12Z
        Finished At    = N/A
        Total Restarts = 0
        Last Restart   = N/A

        Recent Events:
        Time                  Type      Description
        2026-07-23T12:22:12Z  Started   Task started by client
        2026-07-23T12:22:08Z  Received  Task received by client

        """)
  }

  @Test func allocStatusShowsWhatATaskWaitsFor() async throws {
    let usage = """
      {"Tasks": {"server": {"ResourceUsage": {"Pressure": {
        "cpu": {"Percent": 0.2, "Time": 40000000}, "disk": {"Percent": 99.6, "Time": 3000000000},
        "throttled": {"Percent": 25, "Time": 9000000000}}}}}}
      """
    let (outcome, _) = try await FakeAgent.run(
      ["alloc", "status", "ef92c6bb"],
      [
        "GET /v1/allocations": [.init("[\(Canned.allocationStub)]")],
        "GET /v1/allocation/\(Canned.allocation)": [.init(Canned.wholeAllocation)],
        "GET /v1/client/allocation/\(Canned.allocation)/stats": [.init(usage)],
      ])
    let block = """
      Task Pressure:
      CPU Wait   Memory Wait  Disk Wait  Throttled
      0% (40ms)  -            100% (3s)  25% (9s)

      Task Events:
      """
    #expect(outcome.output.contains(block), "\(outcome.output)")
  }

  @Test func nodeStatusListsAndShows() async throws {
    let stub = """
      [{"ID": "\(Canned.node)", "Name": "client1", "Datacenter": "dc1", "NodePool": "default", "NodeClass": "",
        "Drain": false, "SchedulingEligibility": "eligible", "Status": "ready"}]
      """
    let list = try await FakeAgent.run(["node", "status"], ["GET /v1/nodes": [.init(stub)]]).outcome
    #expect(
      list.output == """
        ID        Node Pool  DC   Name     Class   Drain  Eligibility  Status
        09592e86  default    dc1  client1  <none>  false  eligible     ready

        """)
    let node = """
      {"ID": "\(Canned.node)", "Name": "client1", "Datacenter": "dc1", "NodePool": "default", "Status": "ready",
       "SchedulingEligibility": "eligible", "Drivers": {"exec": {"Detected": true, "Healthy": true}, "java": {"Detected": false}},
       "NodeResources": {"Cpu": {"CpuShares": 4000}, "Memory": {"MemoryMB": 2048}, "Disk": {"DiskMB": 10240}},
       "Events": [{"Timestamp": "2026-07-23T12:00:00Z", "Subsystem": "Cluster", "Message": "Node registered"}]}
      """
    let (one, _) = try await FakeAgent.run(
      ["node", "status", "client1"],
      [
        "GET /v1/nodes": [.init(stub)], "GET /v1/node/\(Canned.node)": [.init(node)],
        "GET /v1/node/\(Canned.node)/allocations": [.init("[\(Canned.wholeAllocation)]")],
      ])
    #expect(one.errors == "")
    #expect(
      one.output == """
        ID              = 09592e86-2222-4222-8222-000000000002
        Name            = client1
        Node Pool       = default
        Class           = <none>
        DC              = dc1
        Drain           = false
        Eligibility     = eligible
        Status          = ready
        Version         = <none>
        CSI Controllers = <none>
        CSI Drivers     = <none>
        Host Volumes    = <none>
        Host Networks   = <none>
        Driver Status   = exec

        Node Events
        Time                  Subsystem  Message
        2026-07-23T12:00:00Z  Cluster    Node registered

        Allocated Resources
        CPU           Memory         Disk
        100/4000 MHz  128 MiB/2 GiB  300 MiB/10 GiB

        Allocations
        ID        Node ID   Task Group  Version  Desired  Status   Created     Modified
        ef92c6bb  09592e86  example     27       run      running  13m17s ago  12m59s ago

        """)
  }

  @Test func nodeStatusShowsOperatingSystemsAndSaysWhereTheNextPageBegins() async throws {
    let stub = """
      [{"ID": "\(Canned.node)", "Name": "client1", "Datacenter": "dc1", "NodePool": "default",
        "Attributes": {"os.name": "debian"}, "SchedulingEligibility": "eligible", "Status": "ready"}]
      """
    let (list, agent) = try await FakeAgent.run(
      ["node", "status", "-os", "-per-page", "1", "-page-token", "a"], ["GET /v1/nodes": [.init(stub, next: "b")]])
    #expect(
      list.output == """
        ID        Node Pool  DC   Name     Class   OS      Drain  Eligibility  Status
        09592e86  default    dc1  client1  <none>  debian  false  eligible     ready

        """)
    #expect(list.errors.contains("-page-token b"))
    #expect(agent.asked == ["GET /v1/nodes?next_token=a&os=true&per_page=1"])
  }

  /// With -verbose every driver, volume, host network and device has a line with all that is known of it.
  @Test func nodeStatusIsVerboseWhereAsked() async throws {
    let node = """
      {"ID": "\(Canned.node)", "Name": "client1", "Datacenter": "dc1", "NodePool": "default", "Status": "ready",
       "SchedulingEligibility": "eligible", "Attributes": {"os.name": "debian"}, "Meta": {"rack": "r1"},
       "Drivers": {"exec": {"Detected": true, "Healthy": true, "HealthDescription": "Healthy",
         "UpdateTime": "2026-07-23T11:00:00Z"}, "java": {"Detected": false, "HealthDescription": "no java"}},
       "HostVolumes": {"data": {"Path": "/srv/data", "ReadOnly": true}},
       "HostNetworks": {"public": {"Name": "public", "CIDR": "10.0.0.0/8", "ReservedPorts": "22"}},
       "NodeResources": {"Cpu": {"CpuShares": 4000}, "Memory": {"MemoryMB": 2048}, "Disk": {"DiskMB": 10240},
         "Devices": [{"Vendor": "acme", "Type": "gpu", "Name": "x1", "Attributes": {"memory": {"Int": 4, "Unit": "GiB"}}}]},
       "Events": [{"Timestamp": "2026-07-23T12:00:00Z", "Subsystem": "Driver", "Message": "Found",
         "Details": {"driver": "exec"}}]}
      """
    let (shown, _) = try await FakeAgent.run(
      ["node", "status", "-verbose", Canned.node],
      [
        "GET /v1/nodes": [.init(#"[{"ID": "\#(Canned.node)"}]"#)], "GET /v1/node/\(Canned.node)": [.init(node)],
        "GET /v1/node/\(Canned.node)/allocations": [.init("[\(Canned.wholeAllocation)]")],
        "GET /v1/client/stats": [#"{"Uptime": 3725, "Memory": {"Total": 4096, "Used": 2048}, "CPUTicksConsumed": 7}"#],
        "GET /v1/client/allocation/\(Canned.allocation)/stats": [.init(Canned.usage)],
      ])
    #expect(shown.errors == "")
    for part in [
      "Uptime          = 1h2m5s\n",
      "\nHost Volumes\nName  ReadOnly  Source\ndata  true      /srv/data\n",
      "\nHost Networks\nName    CIDR        Interface  ReservedPorts\npublic  10.0.0.0/8  <none>     22\n",
      """

      Drivers
      Driver  Detected  Healthy  Message  Time
      exec    true      true     Healthy  2026-07-23T11:00:00Z
      java    false     false    no java  N/A

      """,
      "2026-07-23T12:00:00Z  Driver     Found    driver: exec\n",
      "\nAllocation Resource Utilization\nCPU         Memory\n2/4000 MHz  788 KiB/2 GiB\n",
      "\nUtilization by Allocation\n", "  2 MHz  788 KiB  -         -            12% (3s)   -\n",
      "\nDevice Group Attributes\nDevice Group = acme/gpu/x1\nmemory       = 4 GiB\n",
      "\nAttributes\nos.name = debian\n", "\nMeta\nrack = r1\n",
    ] {
      #expect(shown.output.contains(part), "\(part) in \(shown.output)")
    }
  }

  @Test func aVersionIsTaggedByItsNumber() async throws {
    let (shown, agent) = try await FakeAgent.run(
      ["job", "tag", "apply", "-name", "golden", "hello"],
      [
        "GET /v1/jobs": [.init(Canned.jobs)], "GET /v1/job/hello": [.init(Canned.job)],
        "PUT /v1/job/hello/versions/golden/tag": ["{}"],
      ])
    #expect(shown.output == "Job version 27 tagged with name \"golden\"\n")
    #expect(try agent.body(agent.asked.count - 1)["Version"] == 27)
  }

  /// The next batch begins when the tasks of the last one have been started again.
  @Test func jobRestartGoesBatchByBatch() async throws {
    func stub(_ id: Int) -> String {
      """
      {"ID": "ef92c6bb-fcd4-54a5-4253-53600000000\(id)", "Name": "hello.example[\(id)]", "Namespace": "default",
       "JobID": "hello", "TaskGroup": "example", "DesiredStatus": "run", "ClientStatus": "running",
       "TaskStates": {"server": {"State": "running", "Restarts": 1}}}
      """
    }
    func state(_ restarts: Int) -> FakeAgent.Answer {
      .init(
        #"{"ClientStatus": "running", "DesiredStatus": "run", "TaskStates": {"server": {"State": "running", "Restarts": \#(restarts)}}}"#
      )
    }
    var answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/jobs": [.init(Canned.jobs)],
      "GET /v1/job/hello/allocations": [.init("[\((0..<3).map(stub).joined(separator: ","))]")],
    ]
    for id in 0..<3 {
      let allocation = "allocation/ef92c6bb-fcd4-54a5-4253-53600000000\(id)"
      answers["PUT /v1/client/\(allocation)/restart"] = ["{}"]
      answers["GET /v1/\(allocation)"] = [state(1), state(2)]
    }
    let (shown, agent) = try await FakeAgent.run(["job", "restart", "-batch-size", "2", "hello"], answers)
    #expect(shown.errors == "" && shown.status == 0)
    #expect(
      shown.output == """
        ==> 2026-07-23T12:35:25Z: Restarting 3 allocations
        ==> 2026-07-23T12:35:25Z: Restarting 1st batch of 2 allocations
            2026-07-23T12:35:25Z: Restarting running tasks in allocation "ef92c6bb" for group "example"
            2026-07-23T12:35:25Z: Restarting running tasks in allocation "ef92c6bb" for group "example"
        ==> 2026-07-23T12:35:25Z: Restarting 2nd batch of 1 allocations
            2026-07-23T12:35:25Z: Restarting running tasks in allocation "ef92c6bb" for group "example"
        ==> 2026-07-23T12:35:25Z: Finished job restart

        All allocations restarted successfully!

        """)
    let asking = try await FakeAgent.run(["job", "restart", "-batch-wait", "ask", "hello"], answers)
    #expect(asking.outcome.status == 1 && !asking.agent.asked.contains { $0.hasPrefix("PUT") }, "nobody could answer")
    let mistaken = try await FakeAgent.run(["job", "restart", "-on-error", "go", "hello"], answers)
    #expect(mistaken.outcome.errors.contains("-on-error is") && mistaken.agent.requests.isEmpty)
    let third = try #require(agent.asked.firstIndex { $0.hasPrefix("PUT") && $0.contains("0002/restart") })
    #expect(agent.asked[..<third].count { $0.hasPrefix("GET /v1/allocation/") } >= 4, "the first two run again before")
  }

  @Test func jsonAndTemplatesPrintTheAnswer() async throws {
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/jobs": [.init(Canned.jobs)], "GET /v1/job/hello/summary": [.init(#"{"JobID": "hello"}"#)],
      "GET /v1/job/hello/allocations": [.init(#"[{"CreateTime": \#(Canned.created)}]"#)],
      "GET /v1/job/hello/deployment": [.init("null")], "GET /v1/job/hello/evaluations": [.init("[]")],
    ]
    let json = try await FakeAgent.run(["job", "status", "-json"], answers).outcome
    #expect(json.output.hasPrefix("[\n") && json.output.contains(#""CreateTime": \#(Canned.created)"#))
    let template = try await FakeAgent.run(
      ["job", "status", "-t", "{{range .}}{{.Summary.JobID}} {{(index .Allocations 0).CreateTime}} {{.Nope}}{{end}}"],
      answers
    ).outcome
    #expect(template.output == "hello \(Canned.created) <no value>\n" && template.status == 0)
    let bad = try await FakeAgent.run(["job", "status", "-t", "{{range"], answers).outcome
    #expect(bad.status == 1 && bad.errors.hasPrefix("Error formatting the data: ") && bad.output == "")
    let both = try await FakeAgent.run(["job", "status", "-json", "-t", "x"], answers).outcome
    #expect(both.status == 1 && both.errors.hasPrefix("-json and -t exclude each other") && both.output == "")
  }

  @Test func colourIsForTerminalsAndThoseWhoForceIt() async throws {
    let answers: [String: [FakeAgent.Answer]] = ["GET /v1/agent/self": [#"{"stats": {"client": {"node_id": "x"}}}"#]]
    let plain = try await FakeAgent.run(["agent-info"], answers).outcome
    #expect(plain.output == "client\n  node_id = x\n")
    let forced = try await FakeAgent.run(["agent-info", "-force-color"], answers).outcome
    #expect(forced.output == "\u{1b}[1mclient\u{1b}[0m\n  node_id = x\n")
    let forbidden = try await FakeAgent.run(["agent-info", "-force-color", "-no-color"], answers).outcome
    #expect(forbidden.output == plain.output)
  }
}
