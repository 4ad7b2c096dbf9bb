internal import API
internal import Codec
internal import Linux
internal import Log

/// The `audit` block.
struct AuditSection: Record {
  struct Sink: Record {
    var name: String = ""
    var type: String = "file"
    var deliveryGuarantee: String = "enforced"
    var format: String = "json"
    /// Empty for `<data_dir>/audit/audit.log`.
    var path: String = ""
    var rotateBytes: Int = 0
    var rotateDuration: String = "24h"
    var rotateMaxFiles: Int = 0
    var mode: String = "0600"

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Name", &name)
      v.field(2, "Type", &type)
      v.field(3, "DeliveryGuarantee", &deliveryGuarantee)
      v.field(4, "Format", &format)
      v.field(5, "Path", &path)
      v.field(6, "RotateBytes", &rotateBytes)
      v.field(7, "RotateDuration", &rotateDuration)
      v.field(8, "RotateMaxFiles", &rotateMaxFiles)
      v.field(9, "Mode", &mode)
    }

    var permissions: UInt32? { UInt32(mode, radix: 8).flatMap { $0 <= 0o777 ? $0 : nil } }
    var rotateSeconds: Int? {
      Nanoseconds(parsing: rotateDuration).flatMap {
        $0 == .zero || $0 >= .seconds(1) ? Int($0.count / 1_000_000_000) : nil
      }
    }

    var problems: [String] {
      [
        (type == "file", "type must be file"), (format == "json", "format must be json"),
        (
          ["enforced", "best-effort"].contains(deliveryGuarantee), "delivery_guarantee must be enforced or best-effort"
        ),
        (path.isEmpty || path.isAbsolutePath && !path.hasSuffix("/"), "path must be the absolute path of a file"),
        (rotateBytes >= 0 && rotateMaxFiles >= 0, "rotate_bytes and rotate_max_files must not be negative"),
        (rotateSeconds != nil, "rotate_duration must be a duration of at least 1s, such as 24h"),
        (permissions != nil, "mode must be octal permissions, such as \"0600\""),
      ].filter { !$0.0 }.map { "audit.sink \"\(name)\": \($0.1)" }
    }
  }

  var enabled: Bool = false
  var sinks: [Sink] = []
  var filters: [AuditFilter] = []

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Enabled", &enabled)
    v.field(2, "Sinks", &sinks)
    v.field(3, "Filters", &filters)
  }

  var problems: [String] {
    (sinks.count > 1 ? ["audit: only one sink is possible"] : []) + sinks.flatMap(\.problems)
      + filters.flatMap(\.problems)
  }

  /// Opens the log; nil if it is off.
  func open(dataDirectory: String, agent: String, logger: Logger) throws(ConfigurationError) -> AuditLog? {
    guard enabled else { return nil }
    let sink: Sink = sinks.first ?? Sink()
    let path: String = sink.path.isEmpty ? dataDirectory + "/audit/audit.log" : sink.path
    do {
      try Files.makeDirectories(Files.parent(of: path))
      let file = try FileSink(
        path: path,
        rotation: .init(bytes: sink.rotateBytes, seconds: sink.rotateSeconds ?? 0, maxFiles: sink.rotateMaxFiles),
        permissions: sink.permissions ?? 0o600, clock: { Int(Clock.realtimeNanoseconds / 1_000_000_000) })
      return try AuditLog(
        isEnforced: sink.deliveryGuarantee == "enforced", filters: filters, agent: agent, logger: logger
      ) { try file.append(line: $0) }
    } catch {
      throw ConfigurationError("audit: failed to open \(path): \((error as? LogFileError)?.reason ?? "\(error)")")
    }
  }
}
