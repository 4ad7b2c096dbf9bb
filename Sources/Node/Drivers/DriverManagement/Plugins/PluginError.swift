/// What is wrong with a plugin or with a configuration for it.
struct PluginError: Error, Equatable, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}
