import Glibc
import Linux
import Net
import TestKit
import Testing

@testable import LocalPeers

@Suite struct LocalPeersTests {
  @Test func aStatusFileGivesTheEffectiveIdsAndThePIDNamespace() throws {
    let status = "Name:\tUid: 0 0\nPPid:\t7\nUid:\t0\t1000\t0\t0\nGid:\t5\t6\t5\t5\nGroups:\t20 990 \n"
    let process = try #require(LocalProcess(pid: 9, status: status + "NSpid:\t9\n"))
    #expect(process.uid == 1000 && process.groups == [20, 990] && process.parentPID == 7)
    #expect(process.isInOurPIDNamespace)

    #expect(LocalProcess(pid: 9, status: status + "NSpid:\t9\t1\n")?.isInOurPIDNamespace == false)
    #expect(LocalProcess(pid: 9, status: status)?.isInOurPIDNamespace == false, "a kernel that does not say")
    #expect(LocalProcess(pid: 9, status: "") == nil)
  }

  @Test func cgroupsTellTasksAndServices() {
    for line: Substring in ["0::/serai.slice/serai.scope/task/web-1", "4:memory:/custom/task/web-1/inner"] {
      #expect(LocalProcess.isTaskCgroup(line), "\(line)")
    }
    for line: Substring in [
      "0::/system.slice/nginx.service", "1:name=systemd:/system.slice/a.service", "0::/init.scope",
    ] {
      #expect(LocalProcess.isServiceCgroup(line), "\(line)")
    }
    for line: Substring in ["0::/user.slice/user-0.slice/session-3.scope", "0::/", "3:cpu:/system.slice/ssh.service"] {
      #expect(!LocalProcess.isTaskCgroup(line) && !LocalProcess.isServiceCgroup(line), "\(line)")
    }
  }

  @Test func theGroupIsFoundByItsWholeName() {
    #expect(Operators.groupID(in: "root:x:0:\nserai-web:x:5:\nserai::990:ann,bob\n") == 990)
    #expect(Operators.groupID(in: "root:x:0:serai\nserai-web:x:5:\n") == nil)
  }

  @Test func aParentThatBecomesASupervisorIsNotRememberedAsClear() async throws {
    let folder = try TemporaryFolder()
    let childPath = folder.file("child")
    let signalPath = folder.file("go")
    let script = """
      sleep 600 & printf %s $! >\(childPath)
      until [ -e \(signalPath) ]; do sleep 0.05; done
      exec -a serai-supervisor sleep 600
      """
    var request = SpawnRequest(path: "/bin/bash", arguments: ["bash", "-c", script], environment: ["PATH=/bin"])
    request.newSession = true
    let parent = try request.start()
    defer {
      kill(-parent, SIGKILL)
      waitpid(parent, nil, 0)
    }

    let child = try await eventually { (try? Files.readText(childPath)).flatMap { Int32($0) } }
    let process = try #require(LocalProcess(pid: child))
    #expect(!process.belongsToTask)
    try folder.write("go", "")
    try await until { try Files.readText("/proc/\(parent)/cmdline").hasPrefix("serai-supervisor") }
    #expect(process.belongsToTask)
    withExtendedLifetime(folder) {}
  }

  @Test func onlyAnOpenConnectionHasAnOwner() throws {
    let listener = try #require(SocketAddress(host: "127.0.0.1", port: 0)).listen()
    let server = try SocketAddress(boundTo: listener.number)
    #expect(TCPSocketOwner(listeningAt: server)?.uid == geteuid())

    let connection = try server.dial(timeout: .seconds(60))
    let client = try SocketAddress(boundTo: connection.number)
    #expect(TCPSocketOwner(connectedFrom: client, to: server)?.holder()?.pid == getpid())

    // The search begins at the descriptor that it has found last.
    let later = try server.dial(timeout: .seconds(60))
    for address in [try SocketAddress(boundTo: later.number), client] {
      #expect(TCPSocketOwner(connectedFrom: address, to: server)?.holder()?.pid == getpid())
    }
    try later.close()

    // A child that another test is starting may hold a copy, so closing alone would not end the connection.
    shutdown(connection.number, Int32(SHUT_RDWR))
    try connection.close()
    #expect(TCPSocketOwner(connectedFrom: client, to: server) == nil)
    try listener.close()
  }
}
