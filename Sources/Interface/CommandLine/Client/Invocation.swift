internal import Codec

/// Everything a command's `run` has: what was typed, the agent to ask, and where to print.
struct Invocation: Sendable {
  let command: Command
  var parsed: ParsedArguments
  let environment: [String: String]
  let terminal: Terminal
  /// Nanoseconds since 1970-01-01T00:00:00Z.
  let clock: @Sendable () -> Int64
  let offline: any OfflineTools
  /// The region to ask instead of the one that the flags and the environment name.
  var region: String?

  var arguments: [String] { parsed.arguments }

  /// A client for the agent that the flags and the environment name.
  var client: APIClient { APIClient(settings: settings) }

  /// Which agent to ask and as whom.
  var settings: ConnectionSettings {
    var settings = ConnectionSettings(parsed: parsed) { environment[$0] }
    if let region { settings.region = region }
    if isAboutAddressedAgent { settings.agents = nil }
    return settings
  }

  /// Whether the command would mean another machine if another agent answered it.
  private var isAboutAddressedAgent: Bool {
    let paths: [[String]] = [["node", "meta"], ["node", "config"], ["image"], ["server", "join"], ["check"]]
    return has("self") || parsed.value("node-id") == nil && paths.contains { command.path.starts(with: $0) }
  }

  /// The same command line for another region.
  func asking(region: String?) -> Invocation {
    var other: Invocation = self
    other.region = region
    return other
  }

  /// The same command line with other values for these flags.
  func replacing(_ flags: [String: String]) -> Invocation {
    var other: Invocation = self
    other.parsed = parsed.replacing(flags)
    return other
  }

  /// The same command line for another command: what `status` hands on to.
  func selecting(_ command: Command) -> Invocation {
    Invocation(
      command: command, parsed: parsed, environment: environment, terminal: terminal, clock: clock, offline: offline)
  }

  /// The namespace for something that a file describes: the flags and the environment win over what the file says.
  func namespace(or written: String) -> String? { settings.namespace ?? (written.isEmpty ? nil : written) }

  func has(_ flag: String) -> Bool { parsed.has(flag) }

  /// Changes `value` if a `Flag.truth` was given.
  func set(_ flag: String, _ value: inout Bool) throws(UsageError) {
    guard let text = parsed.value(flag) else { return }
    guard let given = ["true": true, "false": false][text] else {
      throw UsageError("-\(flag) is true or false, not \"\(text)\"")
    }
    value = given
  }

  /// The query that -filter makes.
  var filter: [String: String] { parsed.value("filter").map { ["filter": $0] } ?? [:] }

  /// The query that -filter, -per-page and -page-token make.
  var page: [String: String] {
    get throws {
      var query = filter
      if let count = try parsed.integer("per-page") { query["per_page"] = "\(count)" }
      if let token = parsed.value("page-token") { query["next_token"] = token }
      return query
    }
  }

  /// Says how to go on after a page, on standard error: what reads the list reads no such line.
  func printNextPage(_ token: String?) {
    if let token { terminal.printError("\nMore results are available: continue with -page-token \(token)") }
  }

  /// The one argument of a command that takes exactly one.
  func onlyArgument() throws(UsageError) -> String {
    guard arguments.count == 1 else {
      throw UsageError(
        "\(command.path.joined(separator: " ")) takes one argument: \(command.arguments), not \(arguments.count)")
    }
    return arguments[0]
  }

  /// Refuses arguments beyond `count`.
  func expectArguments(_ range: ClosedRange<Int>) throws(UsageError) {
    guard range.contains(arguments.count) else {
      let expected =
        range.lowerBound == range.upperBound ? "\(range.lowerBound)" : "\(range.lowerBound) to \(range.upperBound)"
      throw UsageError(
        "\(command.path.joined(separator: " ")) takes \(expected) argument(s) \(command.arguments), not \(arguments.count)"
      )
    }
  }

  /// An id as it is shown: whole with -verbose, and with -detach, whose output scripts read; else its first eight characters.
  func shown(_ id: Identifier) -> String { has("verbose") || has("detach") ? id.description : id.short }

  /// Prints the API's answer as -json or -t ask. Returns false when neither was given.
  func printedRaw(_ bytes: @autoclosure () throws -> [UInt8]) throws -> Bool {
    guard has("json"), parsed.value("t") == nil else {
      return try printedRaw(value: try JSON.decode(JSONValue.self, from: try bytes()))
    }
    terminal.print(Printed(lines: try JSON.indented(try bytes())))
    return true
  }

  /// The API's answer, for the command to print in its own way; nil when it has been printed as -json or -t ask.
  func decode<Value: FieldValue>(_ type: Value.Type, _ bytes: [UInt8]) throws -> Value? {
    try printedRaw(bytes) ? nil : try JSON.decode(type, from: bytes)
  }

  /// `decode` of the answer to a GET.
  func fetch<Value: FieldValue>(
    _ type: Value.Type, _ path: String, _ query: [String: String] = [:], namespace: String? = nil
  ) throws -> Value? {
    try decode(type, try client.raw(path, query, namespace: namespace))
  }

  /// `printedRaw` for what no agent was asked for.
  func printedRaw(value: @autoclosure () throws -> JSONValue) throws -> Bool {
    if let template = parsed.value("t") {
      if has("json") { throw UsageError("-json and -t exclude each other: the template says what is printed") }
      terminal.write(try renderTemplate(template, over: try value()))
      return true
    }
    if has("json") {
      terminal.print(Printed(lines: JSON.text(try value(), pretty: true)))
      return true
    }
    return false
  }
}

/// A failure whose text is meant for the user as it is.
struct CommandFailure: Error, CustomStringConvertible {
  let description: String
  /// Nil for the command's own status for failures.
  var status: Int32?

  init(_ text: Printed, status: Int32? = nil) { (description, self.status) = (text.text, status) }

  @_disfavoredOverload init(_ message: String, status: Int32? = nil) {
    self.init(Printed(message: message), status: status)
  }

  /// Runs `body`, and puts `context` before what it throws.
  static func wrapping<Value>(_ context: String, _ body: () throws -> Value) throws(CommandFailure) -> Value {
    do { return try body() } catch { throw CommandFailure("\(context): \(error)") }
  }
}
