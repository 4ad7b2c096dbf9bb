import Codec
import Glibc
import HCL
import Testing

@testable import Agent

func parse(_ text: String, name: String = "agent.hcl") throws -> JSONObject {
  try ConfigurationFiles.parse(SourceFile(name: name, text: text))
}

/// The configuration that files and flags give together.
func configuration(_ object: JSONObject) throws -> AgentConfiguration {
  try JSON.decode(AgentConfiguration.self, from: JSON.encode(object))
}

/// The refusal of a text that can't be used.
func refusal(_ text: String) -> String {
  do {
    let object = try parse(text)
    try ConfigurationCheck.run(try configuration(object), object)
    return ""
  } catch {
    return "\(error)"
  }
}
