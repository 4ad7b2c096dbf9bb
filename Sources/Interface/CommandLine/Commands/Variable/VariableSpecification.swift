internal import Codec
internal import HCL
internal import Model

/// A variable written down in a file: HCL with `namespace`, `path`, an `items` map and what the servers set, or the API's
/// JSON.
enum VariableSpecification {
  /// - Parameter format: `hcl` or `json`; nil to go by the file's name, and then by what it begins with.
  /// - Throws: `CommandFailure` with the place of a mistake.
  static func parse(_ bytes: [UInt8], name: String, format: String?) throws -> Variable {
    try SpecificationFile.decode(
      Variable.self, bytes, name: name, what: "a variable specification", format: format, schema: schema)
  }

  private static let schema = BlockSchema([
    string("namespace", "Namespace"), string("path", "Path"), stringMap("items", "Items"),
    int("create_index", "CreateIndex"), int("modify_index", "ModifyIndex"), int("create_time", "CreateTime"),
    int("modify_time", "ModifyTime"),
  ])

  /// A variable as a specification that writes it again, as long as nobody has changed it since.
  static func text(of variable: Variable) -> String {
    var lines = [
      "namespace = \(quoted(variable.namespace))", "path      = \(quoted(variable.path))", "",
      "# The servers set these. A specification with a modify index is only written when",
      "# the variable still has it.", "create_index = \(variable.createIndex)",
      "modify_index = \(variable.modifyIndex)",
      "create_time  = \(variable.createTime)", "modify_time  = \(variable.modifyTime)", "", "items = {",
    ]
    let items = variable.items.entries.map { (key: quoted($0.key), value: quoted($0.value)) }
    let width = items.map { Table.displayWidth($0.key) }.max() ?? 0
    for item in items {
      lines.append(
        "  \(item.key)\(String(repeating: " ", count: width - Table.displayWidth(item.key))) = \(item.value)")
    }
    return (lines + ["}", ""]).joined(separator: "\n")
  }

  /// A text as HCL writes it, with nothing in it that would be evaluated: as JSON does, but for the beginnings of templates.
  private static func quoted(_ text: String) -> String {
    Printed(JSONText.quoted(text, escapingHTML: false)).text.replacing("${", with: "$${").replacing("%{", with: "%%{")
  }

  /// What `var init` writes.
  static let exampleHCL = """
    # A variable and what is in it. Write it into the cluster with
    #   serai var put @spec.nv.hcl

    # The namespace; without it the one of -namespace or NOMAD_NAMESPACE.
    # namespace = "default"

    # Where the variable is found: segments with slashes between them. A job's
    # tasks may read nomad/jobs/<job>/<group>/<task> and what lies above it.
    path = "path/to/variable"

    # Keys and values; both are encrypted wherever the servers keep them.
    items {
      key1 = "value 1"
      key2 = "value 2"
    }

    """

  static let exampleJSON = """
    {
      "Namespace": "default",
      "Path": "path/to/variable",
      "Items": {
        "key1": "value 1",
        "key2": "value 2"
      }
    }

    """
}
