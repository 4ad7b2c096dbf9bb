package import Codec

/// Calls a plugin as a program.
package struct PluginProcess: Sendable {
  package var type: String
  package var path: String
  package var timeout: Duration
  /// False for a plugin that another delegates to: a runtime that kills the outer one's process group must get both.
  package var hasOwnGroup: Bool = true

  package init(type: String, path: String, timeout: Duration) {
    self.type = type
    self.path = path
    self.timeout = timeout
  }

  /// Returns the result for ADD and the version information for VERSION.
  package func call(_ command: CNICommand, config: JSONValue, environment: [String: String]) throws(CNIError)
    -> JSONValue?
  {
    // The name tells `serai-cni` which plugin to be, also where there is no link of that name.
    var child = ChildProcess(path: path, arguments: [path.hasSuffix("/" + type) ? path : type])
    child.environment = environment
    child.environment["CNI_COMMAND"] = command.rawValue
    child.input = JSON.encode(config)
    child.timeout = timeout
    child.hasOwnGroup = hasOwnGroup
    do {
      return try Self.interpret(child.run(), of: command, timeout: timeout)
    } catch {
      throw CNIError(error).within("plugin \(quoted(type)) failed (\(command.rawValue))")
    }
  }

  static func interpret(_ outcome: ChildProcess.Outcome, of command: CNICommand, timeout: Duration) throws(CNIError)
    -> JSONValue?
  {
    let errors = excerpt(outcome.errors)
    let suffix = errors.isEmpty ? "" : "; stderr: \(errors)"
    let answer = try? ConfigValue(parsing: outcome.output, name: "the output")
    let output = excerpt(outcome.output, limit: 200)
    guard outcome.status != nil else { throw CNIError(.other, "timed out after \(timeout) and was killed\(suffix)") }
    guard outcome.succeeded else {
      guard let answer, let message = answer.json["msg"]?.stringValue else {
        throw CNIError(.other, outcome.ending + (output.isEmpty ? "" : "; stdout: \(output)") + suffix)
      }
      let details = answer.json["details"]?.stringValue ?? ""
      var error = CNIError(.other, excerpt((details.isEmpty ? message : "\(message): \(details)").utf8) + suffix)
      error.code = answer.json["code"]?.integer(in: 0...Int(UInt32.max)) ?? error.code
      throw error
    }
    guard command == .add || command == .version else { return nil }
    guard let answer else {
      let printed = output.isEmpty ? "nothing" : quoted(output)
      throw CNIError(.undecodable, "printed \(printed) instead of a JSON result\(suffix)")
    }
    do { _ = try CNIResult(answer) } catch {
      throw CNIError(.undecodable, "printed an invalid result: \(error)\(suffix)")
    }
    return answer.json
  }
}
