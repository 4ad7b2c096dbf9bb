internal import Codec
internal import Glibc
internal import HTTP
internal import Model

let variableList = Command(
  path: ["var", "list"], arguments: "[prefix]", summary: "List variables without their items",
  flags: VariableOutput.ofList.flags + [filterFlag] + pageFlags + [uiFlag]
) { invocation in
  try invocation.expectArguments(0...1)
  let output = try VariableOutput(invocation, VariableOutput.ofList)
  var query = try invocation.page
  if let prefix = invocation.arguments.first { query["prefix"] = prefix }
  let began = invocation.clock()
  let (bytes, headers) = try invocation.client.list("/v1/vars", query)
  let nextPage = headers.nextToken
  if output.format == "json", invocation.parsed.value("per-page") != nil {
    let meta: JSONValue = [
      "KnownLeader": .bool(headers["X-Nomad-KnownLeader"] != "false"),
      "LastContact": .int(Int64(headers["X-Nomad-LastContact"], in: 0...Int64.max) ?? 0),
      "LastIndex": .int(Int64(headers["X-Nomad-Index"], in: 0...Int64.max) ?? 0),
      "NextToken": .string(nextPage ?? ""), "RequestTime": .int(invocation.clock() - began),
    ]
    output.print(["Data": try JSON.decode(JSONValue.self, from: bytes), "QueryMeta": meta])
    return 0
  }
  if try output.printed(bytes) { return 0 }
  let variables = try JSON.decode([VariableMetadata].self, from: bytes)
  if output.format == "terse" {
    for variable in variables { invocation.terminal.print(variable.path) }
  } else if variables.isEmpty {
    invocation.terminal.print("No matching variables found")
  } else {
    let rows = variables.map { [$0.namespace, $0.path, TimeText.absolute(nanoseconds: $0.modifyTime)] }
    invocation.terminal.print(Table.columns(["Namespace", "Path", "Last Updated"], rows))
  }
  invocation.printNextPage(nextPage)
  return 0
}

let variableGet = Command(
  path: ["var", "get"], arguments: "<path>", summary: "Show a variable",
  flags: VariableOutput.ofOne.flags + [
    .value("item", "key", "Print only the value of this key, without a trailing newline."), uiFlag,
  ]
) { invocation in
  let path: String = try intendedPath(try invocation.onlyArgument(), invocation)
  let output = try VariableOutput(invocation, VariableOutput.ofOne)
  let bytes = try invocation.client.raw(variablePath(path))
  let variable = try JSON.decode(Variable.self, from: bytes)
  if let key = invocation.parsed.value("item") {
    guard let value = variable.items[key] else {
      throw CommandFailure("Variable \"\(path)\" does not contain a \"\(key)\" item")
    }
    invocation.terminal.write(invocation.terminal.isScreen ? Printed(lines: value).text : value)
    return 0
  }
  try output.print(variable, bytes)
  return 0
}

let variableInit = Command(
  path: ["var", "init"], arguments: "[file]", summary: "Write an example variable specification",
  flags: [
    .value("out", "format", "Output format: hcl or json. Default: hcl.", completion: .oneOf(["hcl", "json"])),
    .bool("quiet", "Print nothing."),
  ]
) { invocation in
  try invocation.expectArguments(0...1)
  let format = invocation.parsed.value("out") ?? "hcl"
  guard ["hcl", "json"].contains(format) else { throw UsageError("-out is hcl or json, not \"\(format)\"") }
  let file = invocation.arguments.first ?? "spec.nv.\(format)"
  try LocalFile.create(
    file, format == "hcl" ? VariableSpecification.exampleHCL : VariableSpecification.exampleJSON)
  if !invocation.has("quiet") { invocation.terminal.print("Example variable specification written to \(file)") }
  return 0
}

let variablePut = Command(
  path: ["var", "put"], arguments: "<path or @file or -> [@file or -] [key=value]...", summary: "Set a variable",
  details: """
    Items come from a specification, from key=value arguments, or from both, in
    which case the arguments take precedence. "@file" reads a specification from a
    file (see `var init`) and "-" from standard input. A path argument overrides
    the path in the specification.

    A value of "@file" is read from that file, and a value of "-" from standard
    input; "\\@" begins a value with "@". After the first item, "@file" or "-" alone
    adds the items of a JSON object.

    A write that would remove existing items is refused, as is one to an existing
    variable that the token may not read. -merge keeps those items. -force removes
    them, and so does a write with a modify index from -check-index or the
    specification, which succeeds only if the variable has that index. -force
    ignores the specification's index.
    """,
  flags: VariableOutput.ofWritten.flags + [
    .value(
      "check-index", "index",
      "Write only if the variable's modify index equals this. 0 requires that it does not exist."),
    .bool("force", "Remove the items that are not given, and ignore the specification's index."),
    .bool("quiet", "Print only warnings."),
    .bool("merge", "Keep the items that are not given. They are not printed."),
    .value("in", "format", "The format of the specification: hcl or json.", completion: .oneOf(["hcl", "json"])),
    .bool("verbose", "Report progress on standard error."), uiFlag,
  ]
) { invocation in
  let output = try VariableOutput(invocation, VariableOutput.ofWritten)
  var (variable, rest) = try givenVariable(invocation)
  let path = variable.path
  let namespace = invocation.namespace(or: variable.namespace)
  for argument in rest {
    for (key, value) in try items(in: argument) { variable.items[key] = value }
  }
  guard !variable.items.isEmpty else { throw UsageError("give at least one key=value") }
  var query: [String: String] = [:]
  if let index = try invocation.parsed.unsigned("check-index") {
    query["cas"] = "\(index)"
  } else if !invocation.has("force"), variable.modifyIndex > 0 {
    query["cas"] = "\(variable.modifyIndex)"
  }
  func say(_ text: String) {
    if invocation.has("verbose") { invocation.terminal.write(Printed(text).text + "\n", to: STDERR_FILENO) }
  }
  say("Writing to path \"\(path)\"" + (query["cas"].map { ", if its modify index is \($0)" } ?? ""))
  let write: VariableWrite = .init(variable: variable, namespace: namespace, query: query, invocation: invocation)
  let stored: Variable
  do {
    stored = try invocation.has("merge") ? write.merge() : write.replace()
  } catch let error as APIError where error.status == .conflict {
    guard let index = query["cas"] else {
      throw CommandFailure("Variable \"\(path)\" is locked: only the lock's holder can change it")
    }
    throw CommandFailure(
      "Variable \"\(path)\" has changed since index \(index): look at it and try again, or use -force")
  }
  if invocation.has("quiet") { return 0 }
  let verb = stored.createIndex == stored.modifyIndex ? "Created" : "Updated"
  let outcome = "\(verb) variable \"\(path)\" with modify index \(stored.modifyIndex)"
  if output.format == "none" {
    invocation.terminal.print(outcome)
  } else {
    say(outcome)
    try output.print(stored, JSON.encode(stored))
  }
  return 0
}

private func notText(_ key: String) -> CommandFailure {
  CommandFailure(
    "the value of \"\(key)\" is not UTF-8 text: save it as UTF-8. "
      + "Store binary data in base 64, and read it with the template function base64Decode")
}

/// What one argument of `var put` sets: `key=value`, or a file with a JSON object of texts.
private func items(in argument: String) throws -> [(key: String, value: String)] {
  func contents(_ word: String) throws -> [UInt8]? {
    word == "-" || word.hasPrefix("@") ? try LocalFile.read(word == "-" ? word : String(word.dropFirst())) : nil
  }
  if !argument.contains("="), let bytes = try contents(argument) {
    let text: String = try CommandFailure.wrapping("Error reading \(argument)") { try TextFile.decode(bytes) }
    guard let object = (try? JSON.decode(JSONValue.self, from: Array(text.utf8)))?.objectValue else {
      throw CommandFailure("\(argument) is no JSON object: a specification must come before the items")
    }
    return try object.members.map { member in
      guard let text = member.value.stringValue else {
        throw CommandFailure("\(argument): the value of \"\(member.key)\" must be a string")
      }
      return (member.key, text)
    }
  }
  return try keyValues([argument], flag: "put").map { key, value in
    let literal: String = value.hasPrefix("\\@") ? String(value.dropFirst()) : value
    guard let bytes = try contents(value) else {
      // The runtime has already replaced the bytes of an argument that are not UTF-8.
      if literal.unicodeScalars.contains("\u{FFFD}") { throw notText(key) }
      return (key, literal)
    }

    // Items travel as JSON strings, which cannot hold other bytes.
    guard let text = String(validating: bytes, as: UTF8.self) else { throw notText(key) }
    return (key, text)
  }
}

/// The variable that a command's first arguments name, with what its specification says, and the arguments behind them.
func givenVariable(_ invocation: Invocation) throws -> (variable: Variable, rest: [String]) {
  var rest = invocation.arguments[...]
  guard let first = rest.popFirst() else { throw UsageError("a path is needed") }
  func isSpecification(_ argument: String) -> Bool { argument == "-" || argument.hasPrefix("@") }
  let path = isSpecification(first) ? nil : first
  var reference: String? = first
  if path != nil { reference = rest.first.map(isSpecification) == true ? rest.popFirst() : nil }
  var variable = Variable()
  if let reference {
    let format = invocation.parsed.value("in")
    if let format, !["hcl", "json"].contains(format) { throw UsageError("-in is hcl or json, not \"\(format)\"") }
    let file = reference == "-" ? "-" : String(reference.dropFirst())
    variable = try VariableSpecification.parse(
      try LocalFile.read(file), name: file == "-" ? "standard input" : file, format: format)
  }
  if let path { variable.path = path }
  guard !variable.path.isEmpty else {
    throw CommandFailure("The specification names no path: write one into it, or give it before \(first)")
  }
  variable.path = try intendedPath(variable.path, invocation, namespace: variable.namespace)
  return (variable, Array(rest))
}

/// A path without the slashes around it, as templates read it. The API keeps them, so a variable that has them is meant.
func intendedPath(_ written: String, _ invocation: Invocation, namespace: String = "") throws -> String {
  var path: Substring = written.drop { $0 == "/" }
  while path.last == "/" { path.removeLast() }
  if path.isEmpty || path == written { return written }
  do {
    _ = try invocation.client.raw(variablePath(written), namespace: invocation.namespace(or: namespace))
    return written
  } catch let error as APIError where error.status == .notFound || error.status == .forbidden {
    return String(path)
  }
}

let variablePurge = Command(
  path: ["var", "purge"], arguments: "<path>", summary: "Delete a variable and its earlier versions permanently",
  flags: [.value("check-index", "index", "Delete only if the variable's modify index equals this.")]
) { invocation in
  let path: String = try intendedPath(try invocation.onlyArgument(), invocation)
  var query: [String: String] = [:]
  if let index = try invocation.parsed.unsigned("check-index") { query["cas"] = "\(index)" }
  try invocation.requireExisting("variable", path, at: variablePath(path), listing: "var list")
  do {
    try invocation.client.remove(variablePath(path), query)
  } catch let error as APIError where error.status == .conflict {
    guard query["cas"] != nil else {
      throw CommandFailure("Variable \"\(path)\" is locked: it can be deleted when the lock is released or has expired")
    }
    throw CommandFailure("Variable \"\(path)\" has another modify index: look at it and try again")
  }
  invocation.terminal.print("Successfully purged variable \"\(path)\"!")
  return 0
}

/// Slashes separate segments and stay.
func variablePath(_ path: String) -> String {
  "/v1/var/"
    + path.split(atASCII: "/", omittingEmptySubsequences: false).map { String($0).pathEncoded }.joined(
      separator: "/")
}
