internal import HCL
internal import Model

/// The values of `-var` and `-var-file`, which all jobs of a folder share.
struct FolderVariables {
  let files: VariableFiles
  private let assignments: [VariableFiles.Assignment]
  private let flagNames: [String]
  private var declared: Set<String> = []

  init(_ invocation: Invocation) throws {
    files = try VariableFiles(invocation)
    assignments = try files.assignments()
    flagNames = invocation.parsed.all("var").map { String($0.prefix { $0 != "=" }) }
  }

  /// Keeps in a job's stored source only the values that it declares. Its readers must not see other jobs' values.
  mutating func narrow(_ submission: inout JobSubmission, to jobspec: SourceFile) {
    let body: Body = HCLParser.parse(jobspec).result
    let own: Set<String> = Set(
      body.blocks("variable").flatMap(\.labels) + body.blocks("variables").flatMap(\.body.attributes).map(\.name))
    declared.formUnion(own)

    submission.variableFlags = submission.variableFlags.filter { own.contains($0.key) }
    submission.variables = assignments.filter { own.contains($0.name) }.map(\.line).joined()
  }

  /// One sentence for each value that no job has declared, which is probably mistyped.
  var undeclared: [String] {
    let given = assignments.map { (origin: $0.path, name: $0.name) } + flagNames.map { (origin: "-var", name: $0) }
    return given.filter { !declared.contains($0.name) }.map {
      "\($0.origin) sets \"\($0.name)\", but no job of the folder declares such a variable"
    }
  }
}
