internal import Codec
internal import TemplateEngine

/// The API's answer through a template of the user's (`-t`), and a line's end: objects are maps, whole numbers stay whole.
func renderTemplate(_ text: String, over value: JSONValue) throws(CommandFailure) -> String {
  var template = Template("format")
  do {
    try template.parse(ByteString(text))
    return try template.render(TemplateValue(value)).description + "\n"
  } catch {
    throw CommandFailure("Error formatting the data: invalid -t template: \(error)")
  }
}
