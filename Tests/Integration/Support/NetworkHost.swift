import Codec
import HTTP
import Linux
import Testing

/// A host for bridge jobs: a network namespace that the test made, so that an agent's bridge, routes and iptables rules touch
/// nothing else. One link leads to the test, for the API, and another to a second namespace that plays a remote machine.
struct NetworkHost: Sendable {
  /// Whether tests that need one can run here.
  static let isAvailable: Bool = isRoot && tools.allSatisfy { Files.exists($0) }
  static let requirement: Comment = "runs bridge jobs: needs root, iproute2, iptables, curl and busybox"
  static let tools: [String] = ["/usr/sbin/ip", "/usr/sbin/iptables", "/usr/bin/curl", "/bin/busybox"]

  /// The node's address, on the link to the remote machine. The addresses exist only in the test's namespaces.
  static let address: String = "10.213.0.1"
  static let addressIPv6: String = "fd00:213::1"
  static let remoteAddress: String = "10.213.0.2"
  static let remoteAddressIPv6: String = "fd00:213::2"

  let scratch: Scratch
  let namespace: String
  let remoteNamespace: String
  /// Where the test reaches the agent's API.
  let managementAddress: String

  /// Makes the namespaces. They go when the test ends, and with them those that the agent left for its allocations.
  init(_ scratch: Scratch) async throws {
    self.scratch = scratch
    let suffix = String(scratch.name.suffix(10))
    let (namespace, remote, link) = ("\(scratch.name)-host", "\(scratch.name)-remote", "sit\(suffix)")
    (self.namespace, remoteNamespace) = (namespace, remote)
    // A random /30 of the range that RFC 2544 keeps for tests.
    let (prefix, last) = ("198.\(Int.random(in: 18...19)).\(Int.random(in: 0...255))", Int.random(in: 0..<64) * 4)
    managementAddress = "\(prefix).\(last + 2)"
    scratch.atEnd {
      _ = try await scratch.run(
        "/bin/sh",
        [
          "-c",
          """
          for folder in \(scratch.folder)/*/alloc/*-*; do
            for file in /run/netns/"${folder##*/}"*; do [ ! -e "$file" ] || ip netns delete "${file##*/}"; done
          done
          ip link delete \(link); ip netns delete \(namespace); ip netns delete \(remote)
          """,
        ])
    }
    let made = try await scratch.run(
      "/bin/sh",
      [
        "-ec",
        """
        ip netns add \(namespace)
        ip netns add \(remote)
        ip link add \(link) type veth peer name mgmt0 netns \(namespace)
        ip address add \(prefix).\(last + 1)/30 dev \(link)
        ip link set \(link) up
        ip -n \(namespace) -batch - <<END
        link set lo up
        address add \(managementAddress)/30 dev mgmt0
        link set mgmt0 up
        link add eth0 type veth peer name eth0 netns \(remote)
        address add \(Self.address)/24 dev eth0
        address add \(Self.addressIPv6)/64 dev eth0 nodad
        link set eth0 up
        route add default via \(Self.remoteAddress)
        END
        ip -n \(remote) -batch - <<END
        link set lo up
        address add \(Self.remoteAddress)/24 dev eth0
        address add \(Self.remoteAddressIPv6)/64 dev eth0 nodad
        link set eth0 up
        END
        """,
      ])
    try #require(made.code == 0, "\(made)")
  }

  /// An agent on this host that has not begun.
  func agent(
    _ role: Agent.Role = .both, label: String = "agent", settings: String = "", clientSettings: String = "",
    serverSettings: String = "",
    environment: [String: String] = [:], launcher: [String] = []
  ) throws -> Agent {
    var host = Agent.Host()
    (host.ip, host.namespace) = (managementAddress, namespace)
    return try Agent(
      scratch, role, label: label, settings: settings, clientSettings: clientSettings, serverSettings: serverSettings,
      environment: environment, on: host,
      launcher: launcher)
  }

  /// Where a command runs.
  enum Place: Sendable { case host, remote }

  /// The arguments of nsenter for a command.
  private func entering(_ place: Place, _ command: [String]) -> [String] {
    ["--net=/run/netns/\(place == .host ? namespace : remoteNamespace)", "--"] + command
  }

  /// Runs a shell script to its end.
  func shell(_ script: String, on place: Place = .host) async throws -> Outcome {
    try await scratch.run("/usr/bin/nsenter", entering(place, ["/bin/sh", "-c", script]))
  }

  /// What a shell script prints; throws when it fails.
  @discardableResult
  func output(_ script: String, on place: Place = .host) async throws -> String {
    let outcome = try await shell(script, on: place)
    guard outcome.code == 0 else { throw Failure("\(script): \(outcome)") }
    return outcome.output
  }

  /// Starts a program that is killed when the test ends.
  @discardableResult
  func launch(_ command: [String], on place: Place = .host) throws -> (pid: Int32, log: String) {
    try scratch.launch("/usr/bin/nsenter", entering(place, command))
  }

  /// The body of one GET request; nil when it fails.
  func fetch(_ url: String, from place: Place = .host, timeout seconds: Int = 5) async throws -> String? {
    let outcome = try await shell("exec curl -gfsS --max-time \(seconds) '\(url)'", on: place)
    return outcome.code == 0 ? outcome.output : nil
  }

  /// The body of the first GET request that succeeds.
  func answer(_ url: String, from place: Place = .host) async throws -> String {
    try await eventually("\(url) answers", every: .milliseconds(100)) { try await fetch(url, from: place) }
  }
}

extension Agent {
  /// The host port that an allocation has for a label.
  func hostPort(_ label: String, of allocation: Allocation) async throws -> Int64 {
    let ports = try await get("/v1/allocation/\(allocation.id)")["AllocatedResources"]?["Shared"]?["Ports"]
    let port = ports?.arrayValue?.first { $0["Label"]?.stringValue == label }
    return try #require(port?["Value"]?.intValue, "allocation \(allocation.id) has no port \(label)")
  }
}

extension NetworkHost {
  /// The test's end of the link to the host.
  var testAddress: String {
    let octets = managementAddress.split(separator: ".").compactMap { Int($0) }
    return "\(octets[0]).\(octets[1]).\(octets[2]).\(octets[3] - 1)"
  }
}
