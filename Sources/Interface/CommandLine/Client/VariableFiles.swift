internal import Codec
internal import HCL

/// The files of `-var-file`. They are read only once, because one may be a pipe.
struct VariableFiles {
  /// The value that the files give one variable.
  struct Assignment {
    let name: String
    /// The file that it is from.
    let path: String
    /// As a line of a variable file in HCL.
    let line: String
  }

  let sources: [SourceFile]

  init(_ invocation: Invocation) throws(CommandFailure) {
    sources = try invocation.parsed.all("var-file").map { path throws(CommandFailure) in
      SourceFile(name: path, bytes: try LocalFile.read(path))
    }
  }

  /// One for each variable. A later file overrides an earlier file.
  /// - Throws: the syntax errors of a file.
  func assignments() throws(CommandFailure) -> [Assignment] {
    var all: [Assignment] = []
    for file in sources {
      let parsed = file.isJSON ? HCLParser.parseJSONValues(file) : HCLParser.parse(file)
      guard !parsed.diagnostics.hasErrors else {
        throw CommandFailure(DiagnosticRenderer([file]).render(parsed.diagnostics.filter { $0.severity == .error }))
      }

      let names = Set(parsed.result.attributes.map(\.name))
      all.removeAll { names.contains($0.name) }

      for attribute in parsed.result.attributes {
        let written = file.text(attribute.expression.range)
        let value = file.isJSON ? Self.hcl(ofJSON: written) : written
        all.append(Assignment(name: attribute.name, path: file.name, line: "\(attribute.name) = \(value)\n"))
      }
    }
    return all
  }

  /// One file that says what all say together, to store with a job's source. The web UI parses it again for an edit.
  func mergedText() throws(CommandFailure) -> String {
    if sources.count == 1 { return String(decoding: sources[0].bytes, as: UTF8.self) + "\n" }
    return try assignments().map(\.line).joined()
  }

  private static func hcl(ofJSON written: String) -> String {
    // HCL lacks JSON's escapes of slashes and of surrogate pairs, and encoding the value again removes them. A number that is
    // too large to be decoded stays as it is written.
    let decoded = written.contains("\\") ? try? JSON.decode(JSONValue.self, from: written) : nil
    let text = decoded.map { JSON.text($0) } ?? written

    // A string of JSON is no template, but would become one in HCL.
    return text.replacing("${", with: "$${").replacing("%{", with: "%%{")
  }
}
