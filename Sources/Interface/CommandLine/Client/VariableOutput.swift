internal import Codec
internal import Model

/// How the commands around variables print: as `-out` says; without it a table or nothing on a terminal, and JSON for
/// whatever else reads standard output.
struct VariableOutput {
  let format: String
  private let template: String
  private let terminal: Terminal

  /// What `-out` of a command can be, and what it is on a terminal when nothing is said.
  struct Formats: Sendable {
    let names: [String]
    let usual: String

    var flags: [Flag] {
      [
        .value(
          "out", "format",
          "Output format: \(names.joined(separator: ", ")). Default: \(usual), or json if output is redirected.",
          completion: .oneOf(names)),
        .value("template", "template", "With -out go-template: the Go template to format the output with."),
        .bool("json", "Same as -out json."), .value("t", "template", "Same as -out go-template -template."),
      ]
    }
  }

  /// Of a list of variables.
  static let ofList = Formats(names: ["go-template", "json", "table", "terse"], usual: "table")
  /// Of one variable that is read.
  static let ofOne = Formats(names: ["go-template", "hcl", "json", "none", "table"], usual: "table")
  /// Of one variable that was written.
  static let ofWritten = Formats(names: ofOne.names, usual: "none")

  /// - Throws: `UsageError` for flags that exclude each other.
  init(_ invocation: Invocation, _ formats: Formats) throws(UsageError) {
    let parsed = invocation.parsed
    terminal = invocation.terminal
    var given = parsed.value("out")
    if let given, !formats.names.contains(given) {
      throw UsageError("-out is one of \(formats.names.joined(separator: ", ")), not \"\(given)\"")
    }
    for (isGiven, meaning) in [(parsed.has("json"), "json"), (parsed.value("t") != nil, "go-template")] where isGiven {
      guard given == nil || given == meaning else { throw UsageError("-out, -json and -t exclude each other") }
      given = meaning
    }
    format = given ?? (terminal.isScreen ? formats.usual : "json")
    let template = parsed.value("template") ?? parsed.value("t")
    guard (template != nil) == (format == "go-template") else {
      throw UsageError(
        template == nil ? "-out go-template needs a -template" : "-template is for -out go-template, not \(format)")
    }
    self.template = template ?? ""
  }

  /// Prints an answer of the API where the format is one that shows it whole; false for the others.
  func printed(_ bytes: [UInt8]) throws -> Bool {
    switch format {
    case "json": print(try JSON.decode(JSONValue.self, from: bytes))
    case "go-template":
      terminal.write(try renderTemplate(template, over: try JSON.decode(JSONValue.self, from: bytes)))
    default: return false
    }
    return true
  }

  /// Prints JSON.
  func print(_ value: JSONValue) { terminal.print(Printed(lines: JSON.text(value, pretty: true))) }

  /// Prints a variable, which came as `bytes`.
  func print(_ variable: Variable, _ bytes: [UInt8]) throws {
    if try printed(bytes) { return }
    switch format {
    case "hcl": terminal.write(VariableSpecification.text(of: variable))
    case "table": terminal.print(Self.table(variable))
    default: break
    }
  }

  private static func table(_ variable: Variable) -> Printed {
    var head = [
      (key: "Namespace", value: variable.namespace), ("Path", variable.path),
      ("Create Time", TimeText.absolute(nanoseconds: variable.createTime)),
    ]
    if variable.modifyTime != variable.createTime {
      head.append(("Modify Time", TimeText.absolute(nanoseconds: variable.modifyTime)))
    }
    head.append(("Check Index", "\(variable.modifyIndex)"))
    let items = variable.items.entries
    return Table.keyValues(head) + "\n\nItems\n" + Table.keyValues(items)
  }
}
