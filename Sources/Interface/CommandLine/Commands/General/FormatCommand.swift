internal import HCL

/// `fmt`: files of HCL in the canonical layout.
let format = Command(
  path: ["fmt"], arguments: "[file or folder or -]...",
  summary: "Format jobspecs and other HCL files",
  details: """
    For a directory, formats its files that end in .nomad, .hcl or .nv. The
    default is the current directory. "-" reads standard input and writes standard
    output.

    Exit status with -check: 0 if every file is formatted, 1 otherwise.
    """,
  flags: [
    .bool("check", "Do not change files; exit with status 1 if any needs formatting."),
    .bool("list", "Print the names of files that need formatting. Default: true."),
    .bool("recursive", "Include subdirectories."),
    .bool("write", "Overwrite the files. Default: true, or false with -check."),
  ], completes: .files, usesAgent: false
) { invocation in
  let isCheck = invocation.has("check")
  let lists = invocation.parsed.value("list") != "false"
  let writes = !isCheck && invocation.parsed.value("write") != "false"
  var changed = 0
  if invocation.arguments == ["-"] {
    let bytes = try LocalFile.read("-")
    let text = try laidOut(bytes, "standard input")
    if !isCheck { invocation.terminal.write(text) }
    return isCheck && Array(text.utf8) != bytes ? 1 : 0
  }
  for file in try hclFiles(invocation.arguments.isEmpty ? ["."] : invocation.arguments, invocation.has("recursive")) {
    let bytes = try LocalFile.read(file)
    let text = Array(try laidOut(bytes, file).utf8)
    if text == bytes { continue }
    changed += 1
    if lists { invocation.terminal.print(file) }
    if writes { try LocalFile.replace(file, text) }
  }
  return isCheck && changed > 0 ? 1 : 0
}

/// - Throws: `CommandFailure` for a file that is no HCL: its layout could be made of a mistake.
private func laidOut(_ bytes: [UInt8], _ name: String) throws(CommandFailure) -> String {
  let source = SourceFile(name: name, bytes: bytes)
  let problems = HCLParser.parse(source).diagnostics.filter { $0.severity == .error }
  guard problems.isEmpty else { throw CommandFailure(DiagnosticRenderer([source]).render(problems)) }
  return Formatter.format(source)
}

/// The files that are meant, those of folders in the order of their names.
private func hclFiles(_ arguments: [String], _ isRecursive: Bool) throws(CommandFailure) -> [String] {
  var files: [String] = []
  for argument in arguments {
    if try LocalFile.isFolder(argument) {
      for name in try LocalFile.names(in: argument) {
        let path = argument == "." ? name : "\(argument)/\(name)"
        if try LocalFile.isFolder(path) {
          if isRecursive, !name.hasPrefix(".") { files += try hclFiles([path], true) }
        } else if [".nomad", ".hcl", ".nv"].contains(where: { name.hasSuffix($0) }) {
          files.append(path)
        }
      }
    } else {
      files.append(argument)
    }
  }
  return files
}
