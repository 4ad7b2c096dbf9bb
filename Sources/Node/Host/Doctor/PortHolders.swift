internal import ClientConfig
internal import Drivers
internal import Isolation
internal import Linux
internal import Supervisor

// Tasks outlive the agent, and one on the host's network can bind the agent's ports while it is down.
extension Installation {
  /// One fault for each of the agent's ports that a task of this node listens on. Blocks, and needs root.
  public func tasksOnPorts() -> [Finding] {
    let sockets: [String: Listener] = listeningSockets()
    guard let client, !sockets.isEmpty, let cgroups = try? CgroupLayout.ofThisHost().driver else { return [] }
    var found: [Finding] = []
    // Only root can read the records.
    for (id, cgroup) in (try? RecordedCgroups(runtimeDirectory: client.runtimeDirectory).paths()) ?? [:] {
      guard let attempt = AttemptID(id) else { continue }
      var holders: [String: (port: Int, processes: Set<Int32>)] = [:]
      for process in (try? cgroups.processes(cgroup)) ?? [] {
        for descriptor in names(in: "/proc/\(process)/fd") {
          guard let link = try? Files.readLink("/proc/\(process)/fd/\(descriptor)"), let listener = sockets[link]
          else { continue }
          holders[listener.name, default: (listener.port, [])].processes.insert(process)
        }
      }
      found += holders.sorted { $0.key < $1.key }.map { name, holder in
        Finding(
          .fault, "ports",
          "task \"\(attempt.encodedTask)\" of allocation \(attempt.allocation) listens on the \(name) port \(holder.port)",
          fix:
            "end it with `kill -9 \(holder.processes.sorted().map(String.init).joined(separator: " "))`, stop its job, "
            + "and replace the tokens that were sent to that port without TLS")
      }
    }
    return found
  }

  /// The sockets of this network namespace that have a listener's port, by their links in /proc/<pid>/fd.
  private func listeningSockets() -> [String: Listener] {
    var found: [String: Listener] = [:]
    for table in ["tcp", "tcp6", "udp", "udp6"] {
      let isTCP: Bool = table.hasPrefix("tcp")
      // Of the fields, 1 is the local address, 3 the state and 9 the inode.
      for line in ((try? Files.readText("/proc/net/" + table, limit: 1 << 28)) ?? "").split(separator: "\n") {
        let fields: [Substring] = line.split(separator: " ")
        guard fields.count > 9, !isTCP || fields[3] == "0A", let port = Int(fields[1].suffix(4), radix: 16) else {
          continue
        }
        found["socket:[\(fields[9])]"] = listeners.first { $0.port == port && (isTCP || $0.name == "serf") }
      }
    }
    return found
  }
}
