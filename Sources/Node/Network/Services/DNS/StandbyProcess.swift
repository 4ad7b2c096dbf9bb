internal import Linux
internal import Workload

/// The process that answers the tasks' DNS queries while the agent is dead or frozen. It holds copies of the agent's sockets, so
/// no query is lost in between. It ends when the next agent has taken them, or when no task runs any more.
///
/// Descriptor 3 is its connection to the agent, and on 4 it listens for the next one. 5 and 6 are the agent's `DNSPulse`.
package enum StandbyProcess {
  /// The first argument of `serai`; the supervisor's control group and runtime directory follow.
  package static let argument: String = "-dns-standby"

  package static func run(cgroup: String, runtimeDirectory: String) -> Int32 {
    CurrentProcess.ignoreBrokenPipes()
    // Out of the agent's service, which its manager may kill as a whole. Where that fails, it helps with other ends of the agent.
    try? Proc.move(pid: 0, toCgroup: cgroup + "/supervisor")
    let agent: UnixSocket = UnixSocket(adopting: FileDescriptor(adopting: 3))
    let door: UnixSocket = UnixSocket(adopting: FileDescriptor(adopting: 4))
    let server: DNSServer = DNSServer()
    var held: DNSHandover = follow(agent, pulse: DNSPulse(reading: 5, writing: 6), standingIn: server)
    if held.listeners.isEmpty { return 0 }
    server.adopt(held, isStandby: true)
    while TaskProcesses.exist(runtimeDirectory: runtimeDirectory) {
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

  /// Takes in what the agent sends until it is gone. `server` answers whenever the agent leaves a beat untaken until the next.
  private static func follow(_ agent: borrowing UnixSocket, pulse: DNSPulse, standingIn server: DNSServer)
    -> DNSHandover
  {
    var held: DNSHandover = DNSHandover()
    var nextBeat: Int64 = 0
    while true {
      let wait: Int32 = Int32(clamping: max(0, nextBeat - Clock.monotonicNanoseconds + 999_999) / 1_000_000)
      if (try? poll(agent.descriptor, .readable, timeoutMilliseconds: wait))?.isEmpty != true {
        guard held.receive(from: agent, timeoutMilliseconds: 0) else { return held }
        // What it answers from is out of date now.
        server.stopServing { _ in true }
      }
      if Clock.monotonicNanoseconds < nextBeat { continue }
      if !pulse.isMissed {
        server.stopServing { _ in true }
        pulse.beat()
      } else if server.listening.isEmpty {
        server.adopt(held, isStandby: true)
      }
      nextBeat = Clock.monotonicNanoseconds + DNSPulse.intervalNanoseconds
    }
  }
}
