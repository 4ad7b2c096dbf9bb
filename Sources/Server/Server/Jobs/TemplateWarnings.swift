internal import Model
internal import TemplateEngine

extension Job {
  /// Validation runs on the threads that serve requests, so it leaves large and deeply nested templates to the nodes.
  private static let mostParsedTemplateBytes: Int = 256 << 10
  private static let deepestParsedTemplate: Int = 24

  /// Names the inline templates that cannot be parsed. They are not refused: Nomad accepts them, and a node of a later release
  /// may know more functions.
  var templateWarnings: [String] {
    sentences { text, block in
      Self.syntaxError(in: text, of: block, functions: FunctionSets.ofTasks).map { "\($0); the task will not start" }
    }
  }

  /// Names the inline templates that read a variable or a secret, and leave `error_on_missing_key` open.
  var missingKeyNotes: [String] {
    let others = FunctionSets.ofTasks.filter { $0.key != "nomadVar" && $0.key != "secret" }

    return sentences { text, block in
      // A template calls one of the two functions if it parses only with them.
      guard block.errMissingKey != true, !block.printsMissingKeys,
        Self.syntaxError(in: text, of: block, functions: others) != nil,
        Self.syntaxError(in: text, of: block, functions: FunctionSets.ofTasks) == nil
      else { return nil }

      return "template \"\(block.destPath ?? "")\" waits if it prints a key that its variable or secret lacks. If a "
        + "key is optional, test it with if, or set error_on_missing_key = false to go on, as in Nomad"
    }
  }

  /// What `sentence` says of each inline template, after its place in the job.
  private func sentences(_ sentence: (_ text: String, _ block: Model.Template) -> String?) -> [String] {
    var found = ProblemList()
    var bytesLeft = Self.mostParsedTemplateBytes

    for group in taskGroups {
      for task in group.tasks {
        for template in task.templates where template.sourcePath?.isEmpty ?? true {
          guard let text = template.embeddedTmpl, text.utf8.count <= bytesLeft else { continue }
          bytesLeft -= text.utf8.count

          guard let said = sentence(text, template) else { continue }
          found.append("group \"\(group.name)\" > task \"\(task.name)\": \(said)")
        }
      }
    }
    return found.all
  }

  private static func syntaxError(in text: String, of block: Model.Template, functions: [ByteString: TemplateFunction])
    -> String?
  {
    var template = TemplateEngine.Template(ByteString(block.destPath ?? ""))
    template.leftDelimiter = ByteString(block.leftDelim ?? "")
    template.rightDelimiter = ByteString(block.rightDelim ?? "")
    template.functions = functions
    template.nestingLimit = deepestParsedTemplate

    do throws(TemplateError) { try template.parse(ByteString(text)) } catch {
      if case .syntax(let message) = error { return message.description }
    }
    return nil
  }
}
