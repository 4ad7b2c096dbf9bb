import Codec
import HTTP
import Linux
import Testing

/// The network walls of a namespace. The walled one is `default`, and `other` is open.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(20)))
struct NetworkPolicyTests {
  private static let (node, remote) = (NetworkHost.address, NetworkHost.remoteAddress)

  /// An agent whose remote machine has all names and serves the ports 8000 and 8001. The node itself serves 8000.
  private func start(_ host: NetworkHost, client: String = "") async throws -> Agent {
    let holder = try await host.serveNames()
    try host.scratch.write("index.html", "ok\n")
    try await host.output("ip address add 10.213.0.53/24 dev eth0; ip address add 169.254.7.7/32 dev lo", on: .remote)
    for (port, place, address) in [
      ("8000", NetworkHost.Place.remote, Self.remote), ("8001", .remote, Self.remote), ("8000", .host, Self.node),
    ] {
      try host.launch(["/bin/busybox", "httpd", "-f", "-p", port, "-h", host.scratch.folder], on: place)
      _ = try await host.answer("http://\(address):\(port)/")
    }
    let agent = try host.agent(
      clientSettings: "bridge_network_subnet_ipv6 = \"fd00:214::/80\"\n" + client,
      launcher: ["/usr/bin/nsenter", "--mount=/proc/\(holder)/ns/mnt", "--"])
    try await agent.start()
    try await agent.succeeds("namespace", "apply", "other")
    return agent
  }

  private func apply(_ settings: String, _ agent: Agent) async throws {
    try await agent.succeeds(
      "namespace", "apply", try agent.scratch.write("namespace.hcl", "name = \"default\"\n" + settings))
  }

  private func policy(_ mode: String, _ egress: String...) -> String {
    "network_policy {\ndefault = \"\(mode)\"\negress = \(egress)\n}\n"
  }

  /// Runs a web server as a service at a port of the node.
  @discardableResult private func offer(
    _ name: String, at port: Int, in namespace: String, group more: String = "", _ agent: Agent, _ host: NetworkHost
  ) async throws -> Allocation {
    let group =
      networkBlock("bridge", "port \"p\" { static = \(port) }") + "service {\nname = \"\(name)\"\nport = \"p\"\n}\n"
    let file = try host.scratch.write(
      "\(name).hcl", shellJob(name, script: webServerScript(text: "ok", ports: "\(port)", "9999"), group: group + more))
    try await agent.succeeds("job", "run", "-detach", "-namespace", namespace, file)
    _ = try await host.answer("http://\(Self.node):\(port)/")
    return Allocation(
      try #require(try await agent.get("/v1/job/\(name)/allocations?namespace=\(namespace)").arrayValue?.first))
  }

  /// curl's exit status for each: 6 if the name does not exist, and 7 for a connection that is refused at once.
  private func expect(_ wanted: KeyValuePairs<String, Int>, from caller: Allocation, _ agent: Agent) async throws {
    let script = wanted.map { "curl -gs -m 3 -o /dev/null 'http://\($0.key)/'; echo '\($0.key)' $?" }.joined(
      separator: "; ")
    try await until(
      "the caller gets \(wanted)", orSay: { (try? await agent.inside(caller, task: "caller", script).output) ?? "" }
    ) {
      try await agent.inside(caller, task: "caller", script).output == wanted.map { "\($0.key) \($0.value)\n" }.joined()
    }
  }

  @Test func onlyWhatIsNamedIsReached() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let (agent, node, remote, six) = (
        try await start(host), Self.node, Self.remote, "[\(NetworkHost.remoteAddressIPv6)]"
      )
      try await apply(
        policy("deny", "\(remote)/31:8000", "\(six):8000", "*.good.test:8000", "pay.service.consul"), agent)
      let decoy = "service {\nname = \"decoy\"\naddress = \"\(remote)\"\nport = 8001\n}\n"
      try await agent.submit("caller", shellJob("caller", script: "sleep 600", group: networkBlock() + decoy))
      let caller = try await agent.allocation(of: "caller", being: "running")
      for (name, port, namespace) in [("own", 9001, "default"), ("pay", 9002, "other"), ("secret", 9003, "other")] {
        try await offer(name, at: port, in: namespace, agent, host)
      }
      try await expect(["10.213.0.53:8000": 7], from: caller, agent)
      try await expect(
        [
          "\(remote):8000": 0, "\(remote):8001": 7, "\(six):8000": 0, "\(six):8001": 7, "a.good.test:8000": 0,
          "a.good.test:8001": 7,
          "bad.test:8000": 6, "own.service.consul:9001": 0, "pay.service.consul:9002": 0,
          "secret.service.consul:9003": 6,
          "\(node):9003": 7, "\(node):8000": 7,
        ], from: caller, agent)
      let datagrams = try await agent.inside(
        caller, task: "caller", "for p in 8000 8001; do bash -c \"echo > /dev/udp/\(remote)/$p\"; echo $?; done")
      #expect(datagrams.output == "0\n1\n")

      let brief = try await agent.output(
        ofBatch: "brief", script: "for i in 1 2 3; do curl -s \(remote):81; done; curl -s own.service.consul:9001",
        group: networkBlock())
      #expect(brief == "ok\n")
      #expect(
        try await agent.allocation(of: "brief", being: "complete").task.messages("Network Policy").joined().contains(
          "refused \(remote):81"))
      #expect(
        try await agent.succeeds("namespace", "egress", "default").contains("\"\(remote):81\", # 3 times by \"brief\""))

      try await apply(policy("deny", "0.0.0.0/0"), agent)
      try await expect(
        ["\(remote):8001": 0, "\(six):8000": 7, "\(node):8000": 7, "\(node):9002": 7, "169.254.7.7:8000": 7],
        from: caller, agent)
      try await apply(policy("allow"), agent)
      try await expect(["\(node):8000": 0, "169.254.7.7:8000": 0, "bad.test:8001": 0], from: caller, agent)
    }
  }

  @Test func theClustersNodesStayClosedAndServicesOfProviderNomadCanBeNamed() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let (agent, node, remote) = (try await start(host), Self.node, Self.remote)
      try await apply(policy("deny", "0.0.0.0/0", "::/0", "\(remote):8001", "pay.service.consul"), agent)
      try await agent.submit("caller", shellJob("caller", script: "sleep 600", group: networkBlock()))
      let caller = try await agent.allocation(of: "caller", being: "running")

      let services = [("pay", "port = \"p\""), ("pay", "address = \"\(node)\"\nport = 8000")].map { name, place in
        "service {\nname = \"\(name)\"\nprovider = \"nomad\"\n\(place)\n}\n"
      }
      try await offer("named", at: 9001, in: "other", group: services.joined(), agent, host)
      try await offer("secret", at: 9002, in: "other", agent, host)
      try await expect(["\(node):9001": 0, "\(node):9002": 7, "\(node):8000": 7], from: caller, agent)

      // The remote machine is open until it joins the cluster, and then closed at all its addresses.
      let (second, six) = ("10.213.0.53:8000", "[\(NetworkHost.remoteAddressIPv6)]:8000")
      try await expect(["\(remote):8000": 0, second: 0, six: 0], from: caller, agent)
      var machine = Agent.Host()
      machine.ip = remote
      machine.namespace = host.remoteNamespace
      try await host.output("ip route replace \(agent.host.ip) via \(node)", on: .remote)
      try Agent(scratch, .clientOf([agent]), label: "second", ownCgroup: true, on: machine).launch()
      try await expect(["\(remote):8000": 7, second: 7, six: 7, "\(remote):8001": 0], from: caller, agent)
    }
  }

  /// The kernel starts to track connections a moment before a first policy is in force. `tracked` makes that moment long.
  @Test(arguments: ["deny", "allow", "tracked"])
  func aChangeEndsTheConnectionsThatItRulesOut(before: String) async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      try Files.makeDirectories(scratch.folder + "/networks")
      try scratch.write(
        "networks/own.conflist",
        """
        {"cniVersion": "1.0.0", "name": "own", "plugins": [{"type": "bridge", "bridge": "own0", "isGateway": true, "ipMasq": true,
          "ipam": {"type": "host-local", "dataDir": "\(scratch.folder)/leases",
                   "ranges": [[{"subnet": "10.215.1.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}}]}
        """)
      let agent = try await start(
        host,
        client:
          "cni_config_dir = \"\(scratch.folder)/networks\"\nimages { insecure_registries = [\"\(host.testAddress)\"] }")
      try await host.output(
        "cd \(scratch.folder); mkdir cgi-bin; printf '#!/bin/sh\\necho; while echo; do sleep 0.1; done' > cgi-bin/flow; chmod +x cgi-bin/flow"
      )
      try await apply(
        before != "deny" ? policy("allow") : policy(before, "\(Self.remote):8000", "\(Self.remote):8001"), agent)
      let script = """
        cd /local; for p in 8000 8001; do (/bin/busybox wget -qO $p \(Self.remote):$p/cgi-bin/flow; echo $p >> ended) & done; sleep 600
        """
      try await agent.submit("bridge", shellJob("bridge", script: script, group: networkBlock()))
      try await agent.submit("cni", shellJob("cni", script: script, group: networkBlock("cni/own")))
      try await agent.submit(
        "image",
        BusyboxImage(scratch, registry: Registry(scratch, ip: host.testAddress)).job("image", script, network: nil))
      var folders: [String] = []
      for name in ["bridge", "cni", "image"] {
        let local =
          "\(agent.dataFolder)/alloc/\(try await agent.allocation(of: name, being: "running").id)/\(name)/local/"
        try await until("both flow in \(name)") {
          ["8000", "8001"].allSatisfy { !HostProcess.text(local + $0).isEmpty }
        }
        folders.append(local)
      }
      let server = "exec /bin/busybox nc -ll -p 9000 -e sh -c 'while echo; do sleep 0.1; done'"
      try await agent.submit(
        "server", shellJob("server", script: server, group: networkBlock("bridge", "port \"p\" { static = 9000 }")))
      let reader = try host.launch(
        [
          "/bin/bash", "-c",
          "for i in $(seq 600); do exec 2>/dev/null 3</dev/tcp/\(Self.node)/9000 && exec cat <&3; sleep 0.1; done",
        ], on: .remote)
      try await until("an incoming connection flows") { !HostProcess.text(reader.log).isEmpty }
      if before == "tracked" {
        for (name, file) in [("bridge", folders[0] + "8001"), ("server", reader.log)] {
          let id = try await agent.allocation(of: name, being: "running").id
          try await host.output(
            "nsenter --net=/proc/\(try agent.pid)/root/run/netns/\(id) iptables -A OUTPUT -m conntrack --ctstate NEW")
          let size = HostProcess.text(file).count
          try await until("the kernel has seen packets of \(name)") { HostProcess.text(file).count > size + 3 }
        }
      }
      try await apply(policy("deny", "\(Self.remote):8000"), agent)
      for local in folders {
        try await until("one has ended in \(local)") { !HostProcess.text(local + "ended").isEmpty }
        let size = HostProcess.text(local + "8000").count
        try await until("the other flows on") { HostProcess.text(local + "8000").count > size + 3 }
        #expect(HostProcess.text(local + "ended") == "8001\n")
      }
      let size = HostProcess.text(reader.log).count
      try await until("the incoming connection flows on") { HostProcess.text(reader.log).count > size + 3 }
    }
  }

  /// Some programs look a name up only once, as nginx does.
  @Test func anAddressThatWasResolvedIsOpenAgainWhenItsPolicyReturns() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await start(host)
      try await apply(policy("deny", "api.test:8000"), agent)
      try await agent.submit("caller", shellJob("caller", script: "sleep 600", group: networkBlock()))
      let caller = try await agent.allocation(of: "caller", being: "running")
      try await expect(["api.test:8000": 0, "10.213.0.53:8001": 7], from: caller, agent)

      try await apply(policy("allow"), agent)
      try await expect(["10.213.0.53:8001": 0], from: caller, agent)

      try await apply(policy("deny", "api.test:8000"), agent)
      try await expect(["10.213.0.53:8001": 7, "10.213.0.53:8000": 0], from: caller, agent)
    }
  }

  @Test func aServicesHostNameIsOpenOnlyWhileTheServiceHasIt() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await start(host)
      func offer(at address: String) async throws {
        let service = "service {\nname = \"pay\"\naddress = \"\(address)\"\nport = 8000\n}\n"
        let file = try scratch.write("pay.hcl", shellJob("pay", script: "exec sleep 600", group: service))
        try await agent.succeeds("job", "run", "-detach", "-namespace", "other", file)
      }
      try await apply(policy("deny", "pay.service.consul"), agent)
      try await agent.submit("caller", shellJob("caller", script: "sleep 600", group: networkBlock()))
      let caller = try await agent.allocation(of: "caller", being: "running")

      try await offer(at: "api.test")
      try await expect(["api.test:8000": 0, "10.213.0.53:8000": 0], from: caller, agent)
      try await offer(at: "elsewhere.test")
      try await expect(["api.test:8000": 6, "10.213.0.53:8000": 7], from: caller, agent)

      // Without a new lookup.
      try await offer(at: "api.test")
      try await expect(["10.213.0.53:8000": 0], from: caller, agent)
    }
  }

  @Test func aGangAndAStoppingServiceStayReachable() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await start(host)
      try await apply(policy("deny"), agent)
      let (server, port) = (webServerScript(text: "ok", ports: "80"), networkBlock("bridge", "port \"p\" { to = 80 }"))
      let gang = shellJob("caller", type: "batch", script: server, group: "count = 2\n" + port)
      try await agent.submit("caller", gang.replacing("group ", with: "gang = true\ngroup ", maxReplacements: 1))
      let caller = try await agent.allocation(of: "caller", being: "running")
      try await until("both members answer") {
        try await agent.inside(caller, task: "caller", "curl -s \"{$NOMAD_GANG_ADDRS_p}\" | grep -cx ok").output
          == "2\n"
      }
      let service = "shutdown_delay = \"10m\"\nservice {\nname = \"own\"\nport = \"p\"\n}\n"
      try await agent.submit("own", shellJob("own", script: server, group: port + service))
      let number = try await agent.hostPort("p", of: agent.allocation(of: "own", being: "running"))
      let node = try #require(try await agent.get("/v1/nodes").arrayValue?.first?["Name"]?.stringValue)
      try await expect(["own.service.consul:\(number)": 0, "\(node).node.consul:\(number)": 0], from: caller, agent)
      try await agent.succeeds("job", "stop", "-detach", "own")
      try await expect(["own.service.consul:\(number)": 6, "\(Self.node):\(number)": 0], from: caller, agent)
    }
  }

  @Test func anotherNamespacesInstanceIsOpenUntilItsShutdownDelayEnds() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await start(host)
      try await apply(policy("deny", "pay.service.consul"), agent)
      try await agent.submit("caller", shellJob("caller", script: "sleep 600", group: networkBlock()))
      let caller = try await agent.allocation(of: "caller", being: "running")
      let pay = try await offer("pay", at: 9002, in: "other", group: "shutdown_delay = \"10m\"", agent, host)
      try await expect(["pay.service.consul:9002": 0], from: caller, agent)
      try await agent.succeeds("job", "stop", "-detach", "-namespace", "other", "pay")
      try await expect(["pay.service.consul:9002": 6, "\(Self.node):9002": 0], from: caller, agent)
      try await agent.succeeds("alloc", "stop", "-detach", "-no-shutdown-delay", "-namespace", "other", pay.id)
      try await until("it has ended") { try await agent.get("/v1/allocation/\(pay.id)")["ClientStatus"] == "complete" }
      try await offer("secret", at: 9002, in: "other", agent, host)
      try await expect(["\(Self.node):9002": 7], from: caller, agent)
    }
  }

  @Test func anAuditGivesAPolicyThatHoldsWithoutTheAgent() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await start(host)
      try await offer("pay", at: 9002, in: "other", agent, host)
      let script = """
        until [ -e local/go ]; do sleep 0.1; done
        for u in late.test:8001 bad.test:8001 \(Self.remote):8000; do curl -s -m 9 -o /dev/null $u; echo $?; done > local/result; sleep 600
        """
      try await agent.submit("caller", shellJob("caller", script: script, group: networkBlock()))
      try await agent.submit("bare", shellJob("bare", script: "sleep 600", group: withoutRetries))
      let caller = try await agent.allocation(of: "caller", being: "running")
      _ = try await agent.allocation(of: "bare", being: "running")
      try await apply(policy("audit", "late.test:8001"), agent)
      let again = try await agent.serai("namespace", "apply", scratch.folder + "/namespace.hcl")
      #expect(again.errors.contains("job \"bare\": with default") && !again.errors.contains("caller"), "\(again)")
      let needed: String = try await eventually("the traffic is observed") {
        try await expect(["good.test:8000": 0, "pay.service.consul:9002": 0], from: caller, agent)
        let text = try await agent.succeeds("namespace", "egress", "default")
        return text.contains("\"good.test:8000\"") && text.contains("\"pay.service.consul\"") ? text : nil
      }
      #expect(needed.contains("1 job on the host's network: \"bare\""))
      try await apply(needed, agent)
      let wanted: KeyValuePairs = [
        "good.test:8000": 0, "pay.service.consul:9002": 0, "\(Self.remote):8000": 7, "bad.test:8000": 6,
      ]
      try await expect(wanted, from: caller, agent)
      #expect(
        try await agent.allocation(of: "bare", being: "failed").task.messages.joined().contains("the host's network"))

      try await agent.terminate()
      let local = "\(agent.dataFolder)/alloc/\(caller.id)/caller/local"
      try Files.replace(local + "/go", with: [], permissions: 0o644)
      try await until("the task has tried") { HostProcess.text(local + "/result").count >= 6 }
      #expect(HostProcess.text(local + "/result") == "0\n6\n7\n")
      try await agent.start()
      try await expect(wanted, from: caller, agent)
    }
  }

  @Test func theAgentAndOtherMachinesKeepToTheFences() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try await start(
        host,
        client: "bridge_network_allow_routing = true\nbridge_network_isolate_namespaces = true\n"
          + "bridge_network_blocked_cidrs = [\"10.213.0.53/32\"]")
      let hidden = try await agent.address(of: offer("web", at: 9002, in: "other", agent, host)) + ":9999"
      _ = try await host.answer("http://\(hidden)/")
      try await host.output("ip route add 172.26.64.0/20 via \(Self.node)", on: .remote)
      #expect(try await host.fetch("http://\(hidden)/", from: .remote, timeout: 1) == nil)
      #expect(try await host.fetch("http://\(Self.node):9002/", from: .remote) == "ok\n")

      let open = "http://\(Self.remote):8000"
      try await host.output(
        """
        set -e; cd \(scratch.folder); mkdir cgi-bin
        printf '#!/bin/sh\\nprintf "HTTP/1.0 302 Found\\\\r\\\\nLocation: http://\(hidden)/\\\\r\\\\n\\\\r\\\\n"' > cgi-bin/away; chmod +x cgi-bin/away
        commit() { git -C $1 add -A; git -C $1 -c user.name=t -c user.email=t@example.org commit -qm one; git -C $1 update-server-info; }
        for name in inner good bad; do git init -q $name; done
        cp index.html inner; commit inner
        git -C good submodule -q add \(open)/inner/.git sub; commit good
        git -C bad submodule -q add http://10.213.0.53:8000/inner/.git sub; commit bad
        """)
      func fetched(_ source: String) async throws -> String {
        let name = "a\(UInt32.random(in: 0 ... .max))"
        let script = "cat local/index.html || cat local/sub/index.html"
        try await agent.submit(
          name,
          shellJob(
            name, type: "batch", script: script, group: withoutRetries + networkBlock(),
            task: "artifact {\nsource = \"\(source)\"\n}"))
        let done = try await agent.allocation(of: name, "it has ended") { ["complete", "failed"].contains($0.status) }
        return done.status == "complete" ? "fetched" : done.task.messages.joined()
      }
      try await apply("capabilities {\nenabled_network_modes = [\"bridge\"]\n}", agent)
      for (source, words) in [
        ("\(open)/index.html", "fetched"), ("http://\(hidden)/index.html", "on the bridge"),
        ("\(open)/cgi-bin/away", "on the bridge"),
        ("http://any.test:8000/index.html", "blocks"), ("http://127.0.0.1:8000/index.html", "loopback"),
        ("git::\(open)/good/.git", "fetched"), ("git::\(open)/bad/.git", "blocks"),
      ] {
        let outcome = try await fetched(source)
        #expect(outcome.contains(words), "\(source): \(outcome)")
      }
      try await apply(policy("deny", "\(Self.remote):8001") + "\ncapabilities {}", agent)
      #expect(try await fetched("\(open)/index.html").contains("network policy"))
      #expect(try await fetched("http://\(Self.remote):8001/index.html") == "fetched")
      let pull = try await agent.serai("task", "run", "-image", "\(hidden)/any:1")
      #expect(pull.errors.contains("on the bridge"), "\(pull)")

      let services = [8000, 8001].map {
        "service {\nname = \"s\($0)\"\naddress = \"\(Self.remote)\"\nport = \($0)\ncheck {\ntype = \"tcp\"\ninterval = \"1s\"\ntimeout = \"1s\"\n}\n}\n"
      }
      try await agent.submit(
        "checked", shellJob("checked", script: "sleep 600", group: networkBlock() + services.joined()))
      for (name, words) in [("s8000", "network policy"), ("s8001", "tcp ok")] {
        try await until("the check of \(name) has run") {
          JSON.text(try await agent.get("/v1/consul/health/checks/\(name)")).contains(words)
        }
      }
    }
  }

  /// The files and commands of the manual's page. A comment among the commands is something that they print.
  @Test func twoTeamsAreSetUpAsTheManualSays() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      var commands: [String] = []
      for block in try Manual(pages: ["docs/operate/teams.md"]).sections.flatMap(\.blocks) {
        guard block[0].hasPrefix("# ") else {
          commands += block
          continue
        }
        try scratch.write(
          String(block[0].dropFirst(2)),
          block.joined(separator: "\n").replacing("/var/lib/serai", with: scratch.folder + "/agent") + "\n")
      }
      let own = try scratch.write("own.hcl", "client {\ncgroup_parent = \"\(scratch.name)\"\n}\n")
      let serai = try Programs.path("serai")
      try host.launch([serai, "agent", "-config", scratch.folder + "/agent.hcl", "-config", own])
      _ = try await host.answer("http://127.0.0.1:4646/v1/agent/health")
      let printed = try await host.output(
        "set -e; exec 2>&1; cd \(scratch.folder); PATH=\(Files.parent(of: serai)):$PATH\n"
          + commands.joined(separator: "\n"))
      let expected = commands.filter { $0.hasPrefix("# ") }
      #expect(expected.count == 4 && expected.allSatisfy { printed.contains($0.dropFirst(2)) }, "\(printed)")
    }
  }

  @Test func afterAPowerCutTasksRestartUnderThePolicy() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      for port in ["8000", "8001"] { try host.launch(["/bin/busybox", "httpd", "-f", "-p", port], on: .remote) }
      let agent = try host.agent()
      try await agent.start()
      try await apply(policy("deny", "\(Self.remote):8000"), agent)
      let caller = try await offer("caller", at: 8080, in: "default", agent, host)
      _ = try await agent.allocation(of: "caller", being: "running")

      try await host.reboot(agent, allocations: [caller.id])
      _ = try await host.answer("http://\(Self.node):8080/")
      try await expect(["\(Self.remote):8000": 0, "\(Self.remote):8001": 7], from: caller, agent)
    }
  }
}
