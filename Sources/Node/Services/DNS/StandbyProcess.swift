internal import Isolation
internal import Linux

/// The process that answers the tasks' DNS queries while the agent is away. It holds copies of the agent's sockets, so no query
/// is lost in between. It ends when the next agent has taken them, or when no task runs any more.
///
/// Descriptor 3 is its connection to the agent, and on 4 it listens for the next one.
package enum StandbyProcess {
  /// The first argument of `serai`; the supervisor's control group follows.
  package static let argument: String = "-dns-standby"

  package static func run(cgroup: String) -> Int32 {
    CurrentProcess.ignoreBrokenPipes()
    // Out of the agent's service, which its manager may kill as a whole. Where that fails, it helps with other ends of the agent.
    try? Proc.move(pid: 0, toCgroup: cgroup + "/supervisor")
    let agent: UnixSocket = UnixSocket(adopting: FileDescriptor(adopting: 3))
    let door: UnixSocket = UnixSocket(adopting: FileDescriptor(adopting: 4))
    var held: DNSHandover = DNSHandover()
    while held.receive(from: agent, timeoutMilliseconds: -1) {}
    if held.listeners.isEmpty { return 0 }
    let server: DNSServer = DNSServer()
    server.adopt(held, isStandby: true)
    while hasTasks(cgroup: cgroup) {
      guard (try? poll(door.descriptor, .readable, timeoutMilliseconds: 1000)) != nil else { return 1 }
      guard let next = try? door.accept() else { continue }
      var known: DNSHandover = DNSHandover()
      guard (try? held.send(over: next, known: &known)) != nil else { continue }
      (held, known) = (DNSHandover(), DNSHandover())
      // The next agent may want the host's port for another address, so the sockets are closed before its connection is.
      server.finish()
      _ = consume next
      return 0
    }
    return 0
  }

  /// Blocks. A prepared child, whose group begins with a dot, is no task.
  static func hasTasks(cgroup: String) -> Bool {
    guard let cgroups = try? CgroupLayout.ofThisHost().driver, let names = try? cgroups.children(cgroup + "/task")
    else { return false }
    return names.contains { !$0.hasPrefix(".") && (try? cgroups.processes("\(cgroup)/task/\($0)"))?.isEmpty == false }
  }
}
