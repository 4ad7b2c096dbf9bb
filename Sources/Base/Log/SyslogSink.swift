import Glibc

/// Lines to the host's syslog daemon, each with the severity of its level.
public struct SyslogSink: LogSink {
  /// Numbers of RFC 5424, section 6.2.1, for those that programs may use.
  private static let facilities: [String: Int32] = [
    "KERN": 0, "USER": 1, "MAIL": 2, "DAEMON": 3, "AUTH": 4, "SYSLOG": 5, "LPR": 6, "NEWS": 7, "UUCP": 8, "CRON": 9,
    "AUTHPRIV": 10, "FTP": 11, "LOCAL0": 16, "LOCAL1": 17, "LOCAL2": 18, "LOCAL3": 19, "LOCAL4": 20, "LOCAL5": 21,
    "LOCAL6": 22,
    "LOCAL7": 23,
  ]

  private let facility: Int32

  /// The number of the facility of that name, in any case; nil when there is none.
  public static func facility(named name: String) -> Int? { facilities[name.uppercased()].map(Int.init) }

  /// A sink for the facility of that name, in any case; nil when there is none.
  public init?(facility name: String) {
    guard let number = Self.facilities[name.uppercased()] else { return nil }
    facility = number << 3
  }

  /// Gives the line to syslog(3), which drops it where no daemon listens.
  public func write(line: String) {
    let priority = facility | Self.severity(of: line)
    line.withCString { text in withVaList([text]) { vsyslog(priority, "%s", $0) } }
  }

  /// The level of a rendered line: its first word in brackets, or the first value of a JSON object.
  static func severity(of line: String) -> Int32 {
    let parts = line.split(maxSplits: 4, omittingEmptySubsequences: false) { "[]\"".contains($0) }
    let place = line.hasPrefix("{") ? 3 : 1
    guard parts.count > place, let level = LogLevel(named: String(parts[place])) else { return 6 }
    switch level {
    case .error: return 3
    case .warn: return 4
    case .info: return 6
    case .debug, .trace: return 7
    }
  }
}
