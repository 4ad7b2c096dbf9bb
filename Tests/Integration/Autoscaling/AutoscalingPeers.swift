import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Debian's Prometheus, scraping agents every second.
struct ScrapingPrometheus {
  static let program = Programs.packageFolder + "/.build/prometheus/usr/bin/prometheus"
  static let telemetry = """
    telemetry {
      prometheus_metrics         = true
      publish_allocation_metrics = true
      publish_node_metrics       = true
    }
    """

  let scratch: Scratch
  let port: UInt16

  var address: String { "http://127.0.0.1:\(port)" }

  /// The block for a server's `autoscaler`.
  var block: String { "apm \"prometheus\" {\ndriver = \"prometheus\"\nconfig = { address = \"\(address)\" }\n}" }

  init(_ scratch: Scratch) throws { (self.scratch, port) = (scratch, try FreePorts.next()) }

  func start(scraping agents: [Agent]) throws {
    let file = try scratch.write(
      "prometheus.yml",
      """
      scrape_configs:
        - job_name: serai
          scrape_interval: 1s
          metrics_path: /v1/metrics
          params: {format: [prometheus]}
          static_configs:
            - targets: [\(agents.map { "'127.0.0.1:\($0.httpPort)'" }.joined(separator: ", "))]
      """)
    _ = try scratch.launch(
      Self.program,
      ["--config.file=\(file)", "--web.listen-address=127.0.0.1:\(port)", "--storage.tsdb.path=\(scratch.folder)/tsdb"])
  }

  /// Nil while it has none, or does not answer.
  func value(of query: String, secondsAgo: Int = 0) async -> Double? {
    let moment = secondsAgo == 0 ? "" : "&time=\(time(nil) - secondsAgo)"
    let request = HTTPClientRequest(
      url: "\(address)/api/v1/query?query=\(percentEncoded(query))\(moment)", timeout: .seconds(30))
    guard let bytes = try? await scratch.http.request(request).bytes() else { return nil }
    let result = (try? JSON.decode(JSONValue.self, from: bytes))?["data"]?["result"]?.arrayValue?.first
    return result?["value"]?.arrayValue?.last?.stringValue.flatMap { Double($0) }
  }
}

/// One Auto Scaling group in moto, with one instance at first.
struct MotoScalingGroup {
  static let isInstalled = (getenv("PATH").map { String(cString: $0) } ?? "").split(separator: ":").contains {
    Files.exists($0 + "/moto_server")
  }

  let scratch: Scratch
  let address: String

  init(_ scratch: Scratch) throws {
    let port = try FreePorts.next()
    (self.scratch, address) = (scratch, "http://127.0.0.1:\(port)")
    let path = getenv("PATH").map { String(cString: $0) } ?? ""
    _ = try scratch.launch("/usr/bin/env", ["PATH=\(path)", "moto_server", "-H", "127.0.0.1", "-p", "\(port)"])
  }

  /// The block for a server's `autoscaler`.
  static func block(endpoint: String) -> String {
    """
    target "aws-asg" {
      driver = "aws-asg"
      config = {
        aws_endpoint          = "\(endpoint)"
        aws_region            = "eu-west-1"
        aws_access_key_id     = "id"
        aws_secret_access_key = "not-to-be-shown"
      }
    }
    """
  }

  func create() async throws {
    try await until("moto answers", within: 180, every: .milliseconds(200)) { (try? await instances()) != nil }
    _ = try await call("CreateLaunchConfiguration&LaunchConfigurationName=c&ImageId=ami-12c6146b&InstanceType=t3.small")
    _ = try await call(
      "CreateAutoScalingGroup&AutoScalingGroupName=clients&LaunchConfigurationName=c&MinSize=0&MaxSize=5"
        + "&DesiredCapacity=1&AvailabilityZones.member.1=eu-west-1a")
  }

  func instances() async throws -> [String] {
    try await call("DescribeAutoScalingGroups").split(separator: "<InstanceId>").dropFirst().map {
      String($0.prefix { $0 != "<" })
    }
  }

  private func call(_ action: String) async throws -> String {
    let headers: HTTPHeaders = [
      "Content-Type": "application/x-www-form-urlencoded",
      "Authorization": "AWS4-HMAC-SHA256 Credential=id/20260101/eu-west-1/autoscaling/aws4_request, Signature=0",
    ]
    let body = Array("Version=2011-01-01&Action=\(action)".utf8)
    let response = try await scratch.http.request(
      HTTPClientRequest(method: .post, url: address + "/", headers: headers, body: body, timeout: .seconds(120)))
    let text = String(decoding: try await response.bytes(), as: UTF8.self)
    guard response.status == .ok else { throw Failure("\(action): \(text)") }
    return text
  }
}

extension Agent {
  /// Waits until the status of a policy satisfies a condition, and returns it.
  @discardableResult func policy(_ name: String, _ what: String, _ condition: (JSONValue) -> Bool) async throws
    -> JSONValue
  {
    var last = ""
    return try await eventually("\(name) \(what)", within: 120, every: .milliseconds(100), orSay: { last }) {
      let answer = try await request(.get, "/v1/scaling/status")
      last = answer.text
      let all = (try? JSON.decode(JSONValue.self, from: answer.bytes))?.arrayValue ?? []
      return all.first { $0["Name"]?.stringValue == name && condition($0) }
    }
  }
}

extension JSONValue {
  /// The messages of a policy's events, oldest first.
  var scalingMessages: [String] {
    (self["Events"]?.arrayValue ?? []).reversed().compactMap { $0["Message"]?.stringValue }
  }
}
