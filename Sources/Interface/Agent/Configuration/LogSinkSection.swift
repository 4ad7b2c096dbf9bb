internal import BaseEncoding
internal import Codec
internal import HCL
internal import HTTP
internal import Linux
internal import Log
internal import LogForwarding
internal import Net

/// `client { log_sink "<name>" }`: a receiver of all tasks' output.
struct LogSinkSection: Record {
  var name: String = ""
  var type: String = ""
  var address: String = ""
  var labels: [String: String] = [:]
  var maxLineSize: String = ""
  var maxBacklog: String = ""
  var facility: String = ""
  var tenantID: String = ""
  var username: String = ""
  var password: String = ""
  var headers: [String: String] = [:]
  var caFile: String = ""
  var certFile: String = ""
  var keyFile: String = ""
  var tlsServerName: String = ""
  var tlsSkipVerify: Bool = false

  static var schema: BlockSchema {
    BlockSchema(
      labels: ["Name"],
      [
        string("type", "Type"), string("address", "Address"), stringMap("labels", "Labels"),
        string("max_line_size", "MaxLineSize"), string("max_backlog", "MaxBacklog"), string("facility", "Facility"),
        string("tenant_id", "TenantID"), string("username", "Username"), string("password", "Password"),
        stringMap("headers", "Headers"), string("ca_file", "CAFile"), string("cert_file", "CertFile"),
        string("key_file", "KeyFile"), string("tls_server_name", "TLSServerName"),
        bool("tls_skip_verify", "TLSSkipVerify"),
      ])
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Type", &type)
    v.field(3, "Address", &address)
    v.field(4, "Labels", &labels)
    v.field(5, "MaxLineSize", &maxLineSize)
    v.field(6, "MaxBacklog", &maxBacklog)
    v.field(7, "Facility", &facility)
    v.field(8, "TenantID", &tenantID)
    v.field(9, "Username", &username)
    v.field(10, "Password", &password)
    v.field(11, "Headers", &headers)
    v.field(12, "CAFile", &caFile)
    v.field(13, "CertFile", &certFile)
    v.field(14, "KeyFile", &keyFile)
    v.field(15, "TLSServerName", &tlsServerName)
    v.field(16, "TLSSkipVerify", &tlsSkipVerify)
  }

  /// Without secrets, for `agent/self`.
  var redacted: LogSinkSection {
    var shown: LogSinkSection = self
    shown.password = password.isEmpty ? "" : "<redacted>"
    shown.headers = headers.mapValues { _ in "<redacted>" }
    return shown
  }

  /// Nil when the type or the address is wrong.
  var configuration: LogSinkConfiguration? {
    guard let kind else { return nil }
    var sink = LogSinkConfiguration(name: name, kind: kind)
    sink.labels = labels
    sink.maxLineBytes = ByteSize.parse(maxLineSize).map { Int(clamping: $0) } ?? sink.maxLineBytes
    sink.maxBacklogBytes = ByteSize.parse(maxBacklog) ?? sink.maxBacklogBytes
    sink.tls.caFile = caFile.isEmpty ? nil : caFile
    sink.tls.certificateFile = certFile.isEmpty ? nil : certFile
    sink.tls.keyFile = keyFile.isEmpty ? nil : keyFile
    sink.tls.serverName = tlsServerName.isEmpty ? nil : tlsServerName
    sink.tls.skipVerify = tlsSkipVerify
    return sink
  }

  private var kind: LogSinkConfiguration.Kind? {
    switch type {
    case "journald":
      let given: String = address.isEmpty ? "unix:///run/systemd/journal/socket" : address
      guard case .unix(let path)? = SyslogAddress(parsing: given) else { return nil }
      return .journald(path: path)
    case "syslog":
      return SyslogAddress(parsing: address.isEmpty ? "unix:///dev/log" : address).map {
        .syslog($0, facility: SyslogSink.facility(named: facility) ?? 16)
      }
    case "loki": return pushURL.map { .loki(url: $0, headers: requestHeaders) }
    default: return nil
    }
  }

  /// An address without a path gets Loki's own.
  private var pushURL: String? {
    let url: URLParts = URLParts(address)
    guard url.isHTTP, url.userInfo == nil, HostPort(url.hostAndPort, defaultPort: 80) != nil,
      !url.path.isEmpty || url.tail.isEmpty, address.utf8.allSatisfy({ $0 > 0x20 })
    else { return nil }
    return url.tail.count > 1 ? address : url.origin + "/loki/api/v1/push"
  }

  private var requestHeaders: HTTPHeaders {
    var all = HTTPHeaders()
    for (name, value) in headers.sorted(by: { $0.key < $1.key }) { all[name] = value }
    if !tenantID.isEmpty { all["X-Scope-OrgID"] = tenantID }
    if !username.isEmpty { all["Authorization"] = "Basic " + Base64.text("\(username):\(password)".utf8) }
    return all
  }

  static func problems(of sinks: [LogSinkSection]) -> [String] {
    sinks.enumerated().flatMap { index, sink in
      let isRepeated: Bool = sinks[..<index].contains { $0.name == sink.name }
      return (sink.problems + (isRepeated ? ["another sink has this name"] : [])).map {
        "client.log_sink \"\(sink.name)\": \($0)"
      }
    }
  }

  private var problems: [String] {
    let forms: [String: String] = [
      "journald": "unix:///path", "syslog": "unix:///path, or udp://, tcp:// or tls:// with host:port",
      "loki": "http://host:port or https://host:port, with an optional path and without credentials",
    ]
    guard let form = forms[type] else { return ["type must be journald, syslog or loki"] }
    let isEncrypted: Bool = address.hasPrefix("https://") || address.hasPrefix("tls://")
    let hasTLSOptions: Bool = tlsSkipVerify || [caFile, certFile, keyFile, tlsServerName].contains { !$0.isEmpty }
    let hasLokiOptions: Bool = !headers.isEmpty || [tenantID, username, password].contains { !$0.isEmpty }
    let lineBytes: Int64 = maxLineSize.isEmpty ? 256 : ByteSize.parse(maxLineSize) ?? 0
    let backlogBytes: Int64 = maxBacklog.isEmpty ? 0 : ByteSize.parse(maxBacklog) ?? -1
    let headerValues: [String] = Array(headers.values) + [tenantID]
    let checks: [(holds: Bool, problem: String)] = [
      (Self.isWord(name, limit: 64, also: "-"), "the name must be up to 64 letters, digits, \"-\" and \"_\""),
      (kind != nil, "address must be \(form)"),
      ((256...60 << 10).contains(lineBytes), "max_line_size must be a size from 256B to 60KiB"),
      (backlogBytes >= 0, "max_backlog must be a size such as 256MiB"),
      (facility.isEmpty || type == "syslog", "facility is for type syslog"),
      (facility.isEmpty || SyslogSink.facility(named: facility) != nil, "facility must be one such as LOCAL0 or USER"),
      (!hasLokiOptions || type == "loki", "tenant_id, username, password and headers are for type loki"),
      (password.isEmpty || !username.isEmpty, "password needs username"),
      (headers.keys.allSatisfy { Self.isWord($0, limit: 256, also: "-") }, "headers: a name is not that of a header"),
      (headerValues.allSatisfy { $0.utf8.allSatisfy { $0 >= 0x20 } }, "headers and tenant_id must be single lines"),
      (!hasTLSOptions || isEncrypted, "TLS options need an https:// or tls:// address"),
      (certFile.isEmpty == keyFile.isEmpty, "cert_file and key_file must be given together"),
    ]
    let missing: [String] = [caFile, certFile, keyFile].filter { !$0.isEmpty && !Files.exists($0) }
    return checks.filter { !$0.holds }.map(\.problem) + missing.map { "there is no file \($0)" } + labelProblems
  }

  /// Names that all three protocols take; the size leaves room for a line in a datagram.
  private var labelProblems: [String] {
    let size: Int = labels.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count + 4 }
    return labels.keys.sorted().compactMap { key in
      if LogSinkConfiguration.reservedLabels.contains(key.lowercased()) { return "labels: every line has \"\(key)\"" }
      guard Self.isWord(key, limit: 32), key.first?.isLetter == true else {
        return "labels: \"\(key)\" must be a letter followed by up to 31 letters, digits and \"_\""
      }
      return nil
    } + (size > 1024 ? ["labels must not exceed 1024 bytes in all"] : [])
  }

  private static func isWord(_ text: String, limit: Int, also: Character = "_") -> Bool {
    (1...limit).contains(text.utf8.count)
      && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_" || $0 == also) }
  }
}
