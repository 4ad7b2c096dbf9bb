// pipeline = [ variable [ "," variable ] ( ":=" | "=" ) ] stage { "|" stage } [ "|" ]
// stage    = term { space term }
// term     = constant | "." | field { field } | ( variable | function | "(" pipeline ")" ) { field }
extension TemplateReader {
  /// Reads up to the end of the action or a closing parenthesis.
  mutating func pipeline(maximumTargets: Int = 1) throws(TemplateError) -> Pipeline {
    cursor.skipSpace()
    let start = cursor.offset
    let (names, declares) = takeTargets()
    guard names.count <= maximumTargets else {
      throw cursor.error("too many variables: \"range\" sets one or two, any other action one", at: start)
    }
    var result = Pipeline(targets: names.map { scope.mention($0) }, declares: declares)
    repeat {
      cursor.skipSpace()
      if !result.stages.isEmpty, seesPipelineEnd { break }
      result.stages.append(try stage(isPiped: !result.stages.isEmpty))
    } while !cursor.seesActionEnd && cursor.take("|")
    // A new variable comes into scope after its pipeline, which may use an outer one of the same name.
    if declares { result.targets = names.map { scope.declare($0) } }
    return result
  }

  private var seesPipelineEnd: Bool { cursor.seesActionEnd || cursor.sees(")") || cursor.isAtEnd }

  /// Advances over `$a, $b :=` or `$a =`. Stays in place and returns no names where the pipeline has no such start.
  private mutating func takeTargets() -> (names: [ByteString], declares: Bool) {
    let start = cursor.offset
    var names: [ByteString] = []
    while cursor.take("$") {
      names.append("$" + cursor.takeName())
      let isSpaced = cursor.skipSpace()
      if cursor.seesActionEnd { break }
      if cursor.take(":=") { return (names, true) }
      if isSpaced, cursor.take("=") { return (names, false) }
      guard cursor.take(",") else { break }
      cursor.skipSpace()
    }
    cursor.offset = start
    return ([], false)
  }

  private mutating func stage(isPiped: Bool) throws(TemplateError) -> Stage {
    let head = try term()
    if isPiped, head.path.isEmpty {
      switch head.root {
      case .dot, .constant:
        throw cursor.error(
          "expected a function or method after \"|\", found " + cursor.source.excerpt(head.span),
          at: head.span.lowerBound)
      default: break
      }
    }
    var arguments: [Term] = []
    while true {
      let isSpaced = cursor.skipSpace()
      if seesPipelineEnd || cursor.sees("|") { return Stage(head: head, arguments: arguments) }
      guard isSpaced else { throw cursor.expected("a space or the end of the action") }
      arguments.append(try term())
    }
  }

  private mutating func term() throws(TemplateError) -> Term {
    let start = cursor.offset
    guard !seesPipelineEnd else { throw cursor.expected("a value") }
    let root = try root()
    var path: [ByteString] = []
    switch root {
    case .constant: break
    case .dot:
      path = cursor.takePath()
      if path.isEmpty { cursor.offset += 1 }
    default: path = cursor.takePath()
    }
    return Term(root: root, path: path, span: start..<cursor.offset)
  }

  /// Reads the start of a term. A dot is left in place, because it may belong to the first field.
  private mutating func root() throws(TemplateError) -> Term.Root {
    if cursor.take("(") {
      try descend()
      defer { ascend() }
      let inner = try pipeline()
      guard !cursor.seesActionEnd, cursor.take(")") else { throw cursor.expected("\")\"") }
      return .group(inner)
    }
    if let constant = try cursor.takeConstant() { return .constant(constant) }
    return cursor.sees(".") ? .dot : try named()
  }

  /// A variable, a function, or a constant that is a word.
  private mutating func named() throws(TemplateError) -> Term.Root {
    let start = cursor.offset
    if cursor.take("$") {
      let name = "$" + cursor.takeName()
      guard let variable = scope[name] else {
        throw cursor.error("unknown variable " + name + "; declare it with := first", at: start)
      }
      return .variable(variable)
    }
    let name = cursor.takeName()
    switch name {
    case "": throw cursor.expected("a value")
    case "true", "false": return .constant(.typed(.bool(name == "true")))
    case "nil": return .constant(.typed(.nil))
    default:
      guard functions[name] != nil || Builtins.defines(name) else {
        throw cursor.error("unknown function " + Quoting.quoted(name), at: start)
      }
      return .function(name)
    }
  }
}
