internal import Linux
internal import Net

/// Something that lists servers.
protocol ServerFinder: Sendable {
  /// Hosts, with or without a port.
  func find() async throws(CloudError) -> [String]
}

/// An entry of `retry_join` that is looked up at each attempt: `provider=…` or `exec=…`.
public struct JoinSource: Sendable {
  /// Names it in messages, without its options.
  public let name: String
  private let finder: any ServerFinder
  private var port: UInt16?

  /// Whether an entry is such a source and not an address.
  public static func isSource(_ entry: String) -> Bool { entry.utf8.contains(UInt8(ascii: "=")) }

  /// Checks an entry. Nothing is read or sent yet.
  public init(_ entry: String, environment: CloudEnvironment) throws(CloudError) {
    if let command = Self.command(of: entry) {
      let program: ProgramFinder = try ProgramFinder(command, environment)
      (name, finder) = ("exec=" + program.arguments[0], program)
      return
    }
    var options: JoinOptions = try JoinOptions(entry)
    guard let provider = options.take("provider") else {
      throw CloudError("an entry with \"=\" must have provider=aws, gce or azure, or begin with exec=")
    }
    name = "provider=" + provider.prefix(40)
    do throws(CloudError) {
      switch provider {
      case "aws": finder = try AWSFinder(&options, environment)
      case "gce": finder = try GCEFinder(&options, environment)
      case "azure": finder = try AzureFinder(&options, environment)
      default: throw CloudError("it is not supported: use aws, gce or azure, or exec= with the provider's command line")
      }
      if let text = options.take("port") {
        guard let number = UInt16(text), number > 0 else { throw CloudError("port must be from 1 to 65535") }
        port = number
      }
      try options.requireNoMore()
    } catch {
      throw CloudError("\(name): \(error)")
    }
  }

  /// The servers that the source lists now, as `host:port`.
  public func addresses(defaultPort: UInt16) async throws(CloudError) -> [String] {
    let found: [String] = try await finder.find().map { address in
      guard let (host, given) = HostPort.split(address), given == nil else { return address }
      return hostPort(host, port ?? defaultPort)
    }
    return Set(found).sorted()
  }

  /// An entry as the API may show it: without secret options, and without a program's arguments.
  public static func redacted(_ entry: String) -> String {
    guard isSource(entry) else { return entry }
    let hidden: String = "<redacted>"
    guard let words = try? JoinOptions.words(command(of: entry) ?? entry) else { return hidden }
    if command(of: entry) != nil { return "exec=" + (words.first ?? "") + (words.count > 1 ? " " + hidden : "") }
    return words.map { word in
      ["secret_access_key=", "session_token="].first(where: word.hasPrefix).map { $0 + hidden } ?? word
    }.joined(separator: " ")
  }

  private static func command(of entry: String) -> String? {
    let text: Substring = entry.drop(while: \.isWhitespace)
    return text.hasPrefix("exec=") ? String(text.dropFirst("exec=".count)) : nil
  }
}
