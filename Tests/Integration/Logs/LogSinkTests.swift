import Codec
import HTTP
import Linux
import Synchronization
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct LogSinkTests {
  private static let unpacked = Programs.packageFolder + "/.build/rsyslog"
  static let rsyslog = unpacked + "/usr/sbin/rsyslogd"
  static let journald = "/lib/systemd/systemd-journald"

  private static func sink(_ name: String, _ type: String, _ address: String, _ more: String = "") -> String {
    "log_sink \"\(name)\" {\n type = \"\(type)\"\n address = \"\(address)\"\n \(more)\n}\n"
  }

  /// Starts rsyslog with an input and a file for each transport, and returns the sinks that send to them.
  private static func startRsyslog(_ scratch: Scratch) async throws -> String {
    let (folder, port, secure) = (scratch.folder, try FreePorts.next(), try FreePorts.next())
    let made = try await scratch.run(
      "/usr/bin/openssl",
      "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem -subj /CN=logs"
        .split(separator: " ").map(String.init) + ["-addext", "subjectAltName=DNS:logs"])
    try #require(made.code == 0, "\(made)")
    let outputs = ["udp", "tcp", "tls", "unix"].map {
      "ruleset(name=\"\($0)\") { action(type=\"omfile\" file=\"\(folder)/\($0).txt\" template=\"fields\") }"
    }
    let configuration = """
      global(defaultNetstreamDriverCAFile="\(folder)/cert.pem" defaultNetstreamDriverCertFile="\(folder)/cert.pem"
        defaultNetstreamDriverKeyFile="\(folder)/key.pem")
      module(load="imudp") module(load="imtcp") module(load="imuxsock" SysSock.Use="off")
      template(name="fields" type="string" string="%pri-text% %programname% %structured-data% %msg%\\n")
      \(outputs.joined(separator: "\n"))
      input(type="imudp" address="127.0.0.1" port="\(port)" ruleset="udp" rcvbufSize="4m")
      input(type="imtcp" address="127.0.0.1" port="\(port)" ruleset="tcp")
      input(type="imtcp" address="127.0.0.1" port="\(secure)" ruleset="tls" StreamDriver.Name="gtls"
        StreamDriver.Mode="1" StreamDriver.AuthMode="x509/certvalid")
      input(type="imuxsock" socket="\(folder)/log" ruleset="unix")
      """
    let script = """
      libraries=$(echo \(unpacked)/usr/lib/*-linux-gnu)
      LD_LIBRARY_PATH=$libraries exec \(rsyslog) -n -iNONE -M $libraries/rsyslog -f "$0"
      """
    try scratch.launch("/bin/sh", ["-c", script, try scratch.write("rsyslog.conf", configuration)])
    let tls = """
      ca_file = "\(folder)/cert.pem"
      cert_file = "\(folder)/cert.pem"
      key_file = "\(folder)/key.pem"
      tls_server_name = "logs"
      """
    return sink("udp", "syslog", "udp://127.0.0.1:\(port)") + sink("tcp", "syslog", "tcp://127.0.0.1:\(port)")
      + sink("tls", "syslog", "tls://127.0.0.1:\(secure)", tls) + sink("unix", "syslog", "unix://\(folder)/log")
  }

  @Test(.enabled(if: Files.exists(rsyslog) && Files.exists(journald), "needs rsyslog and journald"))
  func rsyslogAndJournaldGetEveryLineWithItsLabels() async throws {
    try await Scratch.with { scratch in
      let run = scratch.folder + "/run"
      try Files.makeDirectories(run + "/systemd/journald.conf.d")
      try scratch.write("run/systemd/journald.conf.d/test.conf", "[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\n")
      let isolated = """
        mount --bind "$0" /run && mount -t tmpfs tmpfs /var/log && mount -t tmpfs tmpfs /dev && mknod /dev/null c 1 3 &&
        echo 0123456789abcdef0123456789abcdef >/run/id && mount --bind /run/id /etc/machine-id && exec \(Self.journald)
        """
      let sinks =
        try await Self.startRsyslog(scratch)
        + Self.sink("journal", "journald", "unix://\(run)/systemd/journal/socket", "labels = { env = \"test\" }")
      let agent = try await Agent.development(scratch, clientSettings: sinks)
      try await agent.submit("web", shellJob("web", type: "batch", script: "seq 500; echo 'öh no' >&2"))
      let id = try await agent.allocation(of: "web", being: "complete").id
      // The journal starts when the allocation is gone.
      try await agent.succeeds("job", "stop", "-purge", "-detach", "web")
      try await agent.succeeds("system", "gc")
      try await until("the allocation is deleted") { !Files.exists("\(agent.dataFolder)/alloc/\(id)") }
      let journal = try scratch.launch("/usr/bin/unshare", ["--mount", "--net", "/bin/sh", "-c", isolated, run]).log

      let numbers = (1...500).map(String.init)
      for transport in ["udp", "tcp", "tls", "unix"] {
        let lines = try await eventually("all lines arrive over \(transport)", orSay: { agent.logText }) {
          let lines = HostProcess.text("\(scratch.folder)/\(transport).txt").split(separator: "\n")
          return lines.count >= 501 ? lines : nil
        }
        let output = lines.filter { $0.hasPrefix("local0.info web.web ") }
        #expect(output.compactMap { $0.split(separator: " ").last.map(String.init) } == numbers)
        #expect(lines.contains { $0.hasPrefix("local0.err web.web ") && $0.hasSuffix("task=\"web\"] öh no") })
        let labels = "alloc_id=\"\(id)\" group=\"web\" job=\"web\" namespace=\"default\" node=\"agent\""
        #expect(lines.allSatisfy { $0.contains(labels) })
      }
      let query = ["-D", run + "/log/journal", "-o", "cat", "SERAI_ALLOC_ID=\(id)", "SERAI_JOB=web", "SERAI_ENV=test"]
      try await until("the journal has all lines", every: .milliseconds(200), orSay: { HostProcess.text(journal) }) {
        let found = try await scratch.run("/usr/bin/journalctl", query + ["PRIORITY=6"])
        return found.output.split(separator: "\n").map(String.init) == numbers
      }
      try await until("the backlog is removed") { !Files.exists("\(agent.dataFolder)/alloc/.log-sinks/\(id)") }
    }
  }

  /// Takes Loki's push requests.
  private final class Loki: Sendable {
    let lines = Mutex<[String: [String]]>([:])
    let isUp = Mutex(true)

    func lines(of job: String) -> [String] { lines.withLock { $0[job] ?? [] } }

    func answer(_ request: HTTPRequest) -> HTTPResponse {
      guard isUp.withLock({ $0 }) else { return HTTPResponse(status: .serviceUnavailable) }
      guard request.target.path == "/loki/api/v1/push", request.headers["X-Scope-OrgID"] == "team",
        request.headers["Authorization"] == "Basic dTpw",
        let streams = try? JSON.decode(JSONValue.self, from: request.body)["streams"]?.arrayValue
      else { return HTTPResponse(status: .unauthorized) }
      for stream in streams {
        let texts = (stream["values"]?.arrayValue ?? []).compactMap { $0.arrayValue?.last?.stringValue }
        lines.withLock { $0[stream["stream"]?["job"]?.stringValue ?? "", default: []] += texts }
      }
      return HTTPResponse(status: .noContent)
    }
  }

  private static func metric(_ name: String, _ label: String = "", of agent: Agent) async throws -> Int? {
    let lines = try await agent.request(.get, "/v1/metrics?format=prometheus").text.split(separator: "\n")
    let line = lines.first { $0.hasPrefix("nomad_client_log_sink_\(name){") && (label.isEmpty || $0.contains(label)) }
    return line?.split(separator: " ").last.flatMap { Double($0) }.map { Int($0) }
  }

  @Test func nothingIsLostOverAKilledAgentAndWhatRotationDeletesIsCounted() async throws {
    try await Scratch.with { scratch in
      let loki = Loki()
      let server = try HTTPServer(configuration: .init(addresses: [.tcp(host: "127.0.0.1", port: 0)])) {
        loki.answer($0)
      }
      try server.start()
      scratch.atEnd { await server.stop(drain: .zero) }
      let account = "tenant_id = \"team\"\n username = \"u\"\n password = \"p\""
      let agent = try Agent(
        scratch, .both, settings: "telemetry {\n prometheus_metrics = true\n}",
        clientSettings: Self.sink("loki", "loki", "http://\(server.addresses[0])", account))
      try await agent.start()
      let script = "seq 100; until [ -e /local/go ]; do sleep 0.05; done; seq 101 200; touch /local/done; sleep 1000"
      try await agent.submit("steady", shellJob("steady", script: script))
      let local =
        "\(agent.dataFolder)/alloc/\(try await agent.allocation(of: "steady", being: "running").id)/steady/local"
      try await until("the first lines arrive") { loki.lines(of: "steady").count == 100 }
      try await agent.kill()
      try Files.replace(local + "/go", with: [])
      try await until("the task writes without an agent") { Files.exists(local + "/done") }
      try await agent.start()
      try await until("the last line arrives") { loki.lines(of: "steady").last == "200" }
      // The kill may have come between the receiver's answer and the cursor's write.
      let lines = loki.lines(of: "steady").compactMap { Int($0) }
      #expect(lines == Array(1...200) || lines == Array(1...100) + Array(1...200))

      let before = try await eventually("the lines are counted") {
        try await Self.metric("forwarded_bytes", of: agent).flatMap { $0 >= 400 ? $0 : nil }
      }
      loki.isUp.withLock { $0 = false }
      let flood = shellJob(
        "flood", type: "batch", script: "yes $(printf %0999d 0) | head -n 6000",
        task: "logs {\n max_files = 2\n max_file_size = 1\n}")
      try await agent.submit("flood", flood)
      _ = try await agent.allocation(of: "flood", being: "complete")
      try await until("the outage shows") {
        let dropped = try await Self.metric("dropped_bytes", "rotated", of: agent) ?? 0
        return try await Self.metric("up", of: agent) == 0 && dropped > 0
      }
      loki.isUp.withLock { $0 = true }
      try await until("every byte is forwarded or counted", orSay: { agent.logText }) {
        let dropped = try await Self.metric("dropped_bytes", "rotated", of: agent) ?? 0
        let forwarded = (try await Self.metric("forwarded_bytes", of: agent) ?? 0) - before
        return forwarded + dropped == 6_000_000 && forwarded == loki.lines(of: "flood").count * 1000
      }
      #expect(agent.logText.contains("dropped task output"))
    }
  }
}
