import HTTP
import Linux
import Testing

/// Debian's tinyproxy, and behind it the stand-ins of `Tests/Support/Proxy/peers.py`.
struct ForwardProxy {
  static let program = "/usr/bin/tinyproxy"
  static var isAvailable: Bool {
    isRoot && [program, "/usr/lib/python3/dist-packages/botocore"].allSatisfy(Files.exists)
  }

  private static let systems = [
    "agent", "cloud", "consul", "direct", "ec2", "ecs", "files", "login", "loki", "metadata", "prometheus", "registry",
    "s3",
    "vault",
  ]

  let scratch: Scratch
  let (port, plainPort, securePort): (UInt16, UInt16, UInt16)
  private let hasPassword: Bool
  private let logs: (proxy: String, peers: String)

  var caFile: String { scratch.folder + "/cert.pem" }
  var log: String { HostProcess.text(logs.proxy) }
  /// A line for each request that a stand-in has answered: its name, the status and the path.
  var answered: String { HostProcess.text(logs.peers) }

  /// The variables of a program behind the proxy, on an instance with a role.
  var environment: [String: String] {
    // "%2D" is a hyphen.
    let url = "http://\(hasPassword ? "me:pass%2Dword@" : "")127.0.0.1:\(port)"
    return [
      "https_proxy": url, "HTTP_PROXY": url, "NO_PROXY": "10.0.0.0/8, *.direct.localhost:\(plainPort)",
      "AWS_EC2_METADATA_SERVICE_ENDPOINT": http("metadata"),
    ]
  }

  /// Names below `localhost` need no DNS, whoever resolves them.
  func https(_ system: String) -> String { "https://\(system).localhost:\(securePort)" }
  func http(_ system: String) -> String { "http://\(system).localhost:\(plainPort)" }

  /// A command that runs its arguments with a file in the place of one of the host.
  static func launcher(with file: String, at path: String) -> [String] {
    ["/usr/bin/unshare", "--mount", "sh", "-ec", "mount --bind \(file) \(path); exec \"$@\"", "sh"]
  }

  init(_ scratch: Scratch, hasPassword: Bool) async throws {
    (self.scratch, self.hasPassword) = (scratch, hasPassword)
    (port, plainPort, securePort) = (try FreePorts.next(), try FreePorts.next(), try FreePorts.next())
    let names = Self.systems.map { $0 + ".localhost" }
    try await scratch.shell(
      """
      openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=peers -days 2 \
        -addext subjectAltName=\(names.map { "DNS:" + $0 }.joined(separator: ","))
      mkdir files && printf content >files/file
      """)
    let hosts = try scratch.write("hosts", names.map { "127.0.0.1 \($0)\n" }.joined())
    let configuration = try scratch.write(
      "tinyproxy.conf",
      "Listen 127.0.0.1\nPort \(port)\nBind 127.0.0.2\nTimeout 600\nMaxClients 200\nLogLevel Connect\n"
        + (hasPassword ? "BasicAuth me pass-word\n" : ""))
    let command = Self.launcher(with: hosts, at: "/etc/hosts") + [Self.program, "-d", "-c", configuration]
    let peers = [
      Programs.packageFolder + "/Tests/Support/Proxy/peers.py", scratch.folder, "\(plainPort)", "\(securePort)",
    ]
    logs = (
      try scratch.launch(command[0], Array(command.dropFirst())).log, try scratch.launch("/usr/bin/python3", peers).log
    )
    try await until("the proxy listens", orSay: { [self] in log }) { [port] in
      (try? await scratch.http.connect(to: "http://127.0.0.1:\(port)", timeout: .seconds(1))) != nil
    }
    try await waitForAnswer("ready")
  }

  func waitForAnswer(_ line: String) async throws {
    try await until("the stand-ins print \"\(line)\"", orSay: { answered }) { answered.contains(line) }
  }

  /// Runs `serai` behind the proxy.
  func serai(_ arguments: String..., more: [String: String]) async throws -> Outcome {
    try await scratch.run(try Programs.path("serai"), arguments, environment: environment.merging(more) { $1 })
  }
}
