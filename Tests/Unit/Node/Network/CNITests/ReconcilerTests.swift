import CNIPlugins
import Glibc
import Linux
import Net
import Netlink
import Synchronization
import Testing

@testable import CNI

@Suite(.enabled(if: TestHost.isAvailable, TestHost.requirement)) struct ReconcilerTests {
  @Test func aRestartedAgentKeepsWhatIsIntact() throws {
    let host = try TestHost()
    let before = try host.agent().attach("web", ports: [9000])
    let server = try Server(in: before.namespace)
    let rules = try host.rules()
    let agent = host.agent()
    #expect(agent.manager.attachment(id: "web") == before.attachment)
    #expect(try agent.attach("web", ports: [9000]).attachment == before.attachment)
    #expect(try host.rules() == rules)
    #expect(try server.answers(host.remote, at: TestHost.address, 9000))
    #expect(try agent.attach("web", ports: [9001]).attachment == before.attachment)
    #expect(try server.answers(host.remote, at: TestHost.address, 9001))
    #expect(try server.isUnreachable(from: host.remote, at: TestHost.address, 9000))
  }

  @Test(arguments: TestHost.Flavour.allCases) func damageIsRepairedUnderRunningTasks(flavour: TestHost.Flavour) throws {
    let host = try TestHost(flavour)
    let agent = host.agent()
    let server = try Server(in: agent.attach("web", ports: [9000]).namespace)
    let rules = try host.rules().sorted()
    for damage in [
      "iptables -t nat -F", "for t in raw nat filter; do iptables -t $t -F; iptables -t $t -X; done",
      "iptables -t nat -F CNI-HOSTPORT-DNAT", "ip link delete nomad", "ip link set vethac1a4002 down",
      "ip link delete vethac1a4002",
    ] {
      try host.shell(damage)
      let report = try agent.reconcile(live: ["web"])
      #expect(!report.restored.isEmpty && report.problems.isEmpty && report.broken.isEmpty, "\(damage): \(report)")
      #expect(try server.answers(host.remote, at: TestHost.address, 9000), "\(damage)")
      #expect(try server.answers(host.namespace, at: "127.0.0.1", 9000), "\(damage)")
      #expect(try host.rules().sorted() == rules, "\(damage)")
    }
    // The next attachment does not wait for the reconciler, and removal copes with rules that are gone.
    try agent.attach("passing", ports: [9002])
    try agent.detach("passing")
    try host.shell("iptables -t nat -F")
    #expect(
      try Server(in: agent.attach("next", ports: [9001]).namespace).answers(host.remote, at: TestHost.address, 9001))
    try host.shell("iptables -t nat -F")
    for id in ["web", "next"] { try agent.detach(id) }
    #expect(try host.leftovers() == [])
  }

  @Test func checkedRulesAreTrustedUntilSomebodyElseChangesAny() throws {
    let host = try TestHost(.nft)
    let iptables = Iptables(.ipv4, programs: ProgramPath(environment: host.settings.environment))
    let set = RuleSet(sharedRules: [Chain(.filter, "FORWARD").appending(["-i", "test0", "-j", "ACCEPT"])])
    var verified = VerifiedRules()
    #expect(try !host.namespace.run { try verified.addGroups(of: set, with: iptables) })
    try host.shell("iptables -A FORWARD -i test0 -j ACCEPT")
    let generation = try #require(try host.namespace.run { iptables.generation })
    for _ in 0..<2 { #expect(try host.namespace.run { try verified.addGroups(of: set, with: iptables) }) }
    try host.shell("iptables -F")
    #expect(try host.namespace.run { iptables.generation } == generation + 1)
    #expect(try !host.namespace.run { try verified.addGroups(of: set, with: iptables) })
  }

  @Test func onlyAnAgentsOwnOrphansAreRemoved() throws {
    let host = try TestHost()
    let first = host.agent()
    let kept = try first.attach("kept", ports: [9000])
    try first.attach("orphan", ports: [9001])
    try first.attach("isolated", .none)
    let settings = host.settings
    host.settings.stateDirectory += "-second"
    let second = host.agent()
    let foreign = try second.attach("foreign", ports: [9002])
    #expect(foreign.address == "172.26.64.4")
    #expect(failure { try second.attach("kept") }.contains("was not made by this agent"))
    _ = try host.container("by-hand")
    try host.shell("iptables -t nat -N CNI-DN-0123456789abcdef01234")
    let server = try Server(in: foreign.namespace)

    #expect(try first.reconcile(live: ["kept"]).removed.count == 2)
    #expect(NetworkNamespace.names(in: settings.namespaceDirectory) == ["by-hand", "foreign", "kept"])
    #expect(try Server(in: kept.namespace).answers(host.remote, at: TestHost.address, 9000))

    // The labels and chain names are enough when the records are lost.
    try Files.removeTree(settings.stateDirectory)
    host.settings = settings
    #expect(try host.agent().reconcile(live: []).problems == [])
    #expect(try server.answers(host.remote, at: TestHost.address, 9002))
    try second.detach("foreign")
    #expect(try host.leftovers() == [":CNI-DN-0123456789abcdef01234", "netns/by-hand"])
  }

  @Test func afterARebootLiveAttachmentsAreMadeAnew() throws {
    let host = try TestHost()
    try host.write(host.conflist(), to: "config/test.conflist")
    let modes: [(String, NetworkMode)] = [
      ("dead", .bridge), ("web", .bridge), ("dead-cni", .cni("test")), ("db", .cni("test")),
    ]
    let before = host.agent()
    for (index, (id, mode)) in modes.enumerated() { try before.attach(id, mode, ports: [9000 + UInt16(index)]) }
    try host.reboot()
    let agent = host.agent()
    let report = try agent.reconcile(live: ["web", "db"])
    #expect(report.removed.count == 2 && report.problems == [] && Set(report.broken.keys) == ["web", "db"])
    let web = try agent.attach("web", ports: [9001])
    #expect(web.address == "172.26.64.3")
    #expect(try Server(in: web.namespace).answers(host.remote, at: TestHost.address, 9001))
    #expect(
      try Server(in: agent.attach("db", .cni("test"), ports: [9003]).namespace).answers(
        host.remote, at: TestHost.address, 9003))
    #expect(try agent.reconcile(live: []).removed.count == 2)
    #expect(try host.leftovers() == [])
  }

  /// A record has a line from before anything was made and one from after, and a crash can leave any part of them.
  @Test(arguments: [0.0, 0.2, 0.9]) func aCrashBeforeTheRecordIsCompleteLeavesNothing(kept: Double) throws {
    let host = try TestHost()
    for id in ["live", "dead"] {
      try host.agent().attach(id, ports: [id == "live" ? 9000 : 9001])
      let file = try FileDescriptor.open("\(host.settings.stateDirectory)/attachments/\(id)", .readWrite)
      if id == "dead" {
        let other = try FileDescriptor.open("\(host.settings.stateDirectory)/attachments/live", .readWrite)
        try other.truncate(to: Int64(Double(other.status().size) * kept))
        try file.truncate(to: Int64(Double(file.status().size) * kept))
      }
    }
    let agent = host.agent()
    #expect(
      try Server(in: agent.attach("live", ports: [9000]).namespace).answers(host.remote, at: TestHost.address, 9000))
    #expect(try agent.reconcile(live: ["live"]).problems == [])
    try agent.detach("live")
    #expect(try host.leftovers() == [])
  }

  @Test func aNamespaceThatWasUnmountedIsFoundThroughItsTask() throws {
    let host = try TestHost()
    let agent = host.agent()
    let web = try agent.attach("web", ports: [9000])
    let task = try web.namespace.run {
      try SpawnRequest(path: "/bin/sleep", arguments: ["sleep", "60"], environment: []).start()
    }
    defer {
      kill(task, SIGKILL)
      waitpid(task, nil, 0)
    }
    try NetworkNamespace.remove(at: web.attachment.namespacePath)
    #expect(try agent.reconcile(live: ["web"]).broken == [:])
    #expect(try NetworkNamespace(path: web.attachment.namespacePath).inode == web.namespace.inode)
  }

  @Test func anotherMountNamespaceDoesNotKeepANamespaceAlive() throws {
    let host = try TestHost()
    let agent = host.agent()
    let path = try agent.attach("web", .none).attachment.namespacePath
    let ready = host.folder + "/ready"
    try host.shell("mkfifo \(ready)")
    let arguments = ["unshare", "--mount", "sh", "-c", "echo >\(ready); exec sleep 60"]
    let task = try SpawnRequest(path: "/usr/bin/unshare", arguments: arguments, environment: ["PATH=/usr/bin:/bin"])
      .start()
    defer {
      kill(task, SIGKILL)
      waitpid(task, nil, 0)
    }
    _ = try Files.read(ready)
    #expect(try Files.readText("/proc/\(task)/mountinfo").contains(path))
    try agent.detach("web")
    #expect(try !Files.readText("/proc/\(task)/mountinfo").contains(path))
  }

  @Test func twoAgentsWorkingAtOnceNeverShareAnAddress() throws {
    let host = try TestHost()
    let managers: [NetworkManager] = ["a", "b"].map { name in
      var settings = host.settings
      settings.stateDirectory += name
      return NetworkManager(settings: settings)
    }
    let results = Results()
    let threads: [JoinableThread] = try host.namespace.run {
      try (0..<4).map { worker in
        try JoinableThread {
          let manager = managers[worker % 2]
          for round in 0..<8 {
            var request = AttachmentRequest(id: "w\(worker)-\(round)", mode: .bridge)
            request.ports = [
              PortMapping(hostPort: UInt16(9000 + worker * 10 + round), containerPort: 80, transport: .tcp)
            ]
            do {
              let address = try manager.attach(request).address
              if round % 2 == 0 {
                try manager.detach(id: request.id)
              } else {
                results.addresses.withLock { $0.append(address) }
              }
            } catch {
              results.problems.withLock { $0.append("\(error)") }
            }
            let problems = round % 4 == 0 ? manager.reconcile { _ in true }.problems : []
            results.problems.withLock { $0 += problems }
          }
        }
      }
    }
    for thread in threads { thread.join() }
    #expect(results.problems.withLock { $0 } == [])
    #expect(Set(results.addresses.withLock { $0 }).count == 16)
    #expect(try host.rules().filter { $0.hasPrefix("-A CNI-HOSTPORT-DNAT") }.count == 16)
    #expect(try host.rules().filter { $0.hasSuffix("-j CNI-HOSTPORT-DNAT") }.count == 2)
    for manager in managers { #expect(try TestAgent(manager: manager, host: host).reconcile(live: []).problems == []) }
    #expect(try host.leftovers() == [])
  }

  private final class Results: Sendable {
    let addresses: Mutex<[IPAddress?]> = Mutex([])
    let problems: Mutex<[String]> = Mutex([])
  }
}
