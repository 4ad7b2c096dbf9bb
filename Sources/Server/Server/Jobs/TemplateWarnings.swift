internal import Model
internal import TemplateEngine

extension Job {
  /// Validation runs on the threads that serve requests, so it leaves large and deeply nested templates to the nodes.
  private static let mostParsedTemplateBytes: Int = 256 << 10
  private static let deepestParsedTemplate: Int = 24

  /// Names the inline templates that cannot be parsed. They are not refused: Nomad accepts them, and a node of a later release
  /// may know more functions.
  var templateWarnings: [String] {
    var warnings = ProblemList()
    var bytesLeft = Self.mostParsedTemplateBytes

    for group in taskGroups {
      for task in group.tasks {
        for template in task.templates where template.sourcePath?.isEmpty ?? true {
          guard let text = template.embeddedTmpl, text.utf8.count <= bytesLeft else { continue }
          bytesLeft -= text.utf8.count

          guard let problem = Self.syntaxError(in: text, of: template) else { continue }
          warnings.append("group \"\(group.name)\" > task \"\(task.name)\": \(problem); the task will not start")
        }
      }
    }
    return warnings.all
  }

  private static func syntaxError(in text: String, of block: Model.Template) -> String? {
    var template = TemplateEngine.Template(ByteString(block.destPath ?? ""))
    template.leftDelimiter = ByteString(block.leftDelim ?? "")
    template.rightDelimiter = ByteString(block.rightDelim ?? "")
    template.functions = FunctionSets.ofTasks
    template.nestingLimit = deepestParsedTemplate

    do throws(TemplateError) { try template.parse(ByteString(text)) } catch {
      if case .syntax(let message) = error { return message.description }
    }
    return nil
  }
}
