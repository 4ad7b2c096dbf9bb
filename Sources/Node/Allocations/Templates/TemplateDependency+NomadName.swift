internal import TemplateEngine

extension TemplateDependency {
  /// Returns the name that Nomad's "Missing:" event has for it, which scripts look for. Other functions appear as they are written.
  /// - Parameters:
  ///   - namespace: the task's.
  ///   - region: the task's.
  func nomadName(namespace: String, region: String) -> String {
    let path: String = arguments.first?.description ?? ""

    switch function.description {
    case "key": return "kv.block(\(path))"
    case "keyOrDefault", "keyExists": return "kv.get(\(path))"
    case "ls", "safeLs", "tree", "safeTree": return "kv.list(\(path))"
    case "services" where path.isEmpty: return "catalog.services"
    case "service" where arguments.count == 1:
      return "health.service(\(path)\(path.contains("|") ? "" : "|passing"))"
    case "secret": return arguments.count == 1 ? "vault.read(\(path))" : "vault.write(\(path))"
    case "nomadVar":
      let inNamespace: String = path.contains("@") ? path : "\(path)@\(namespace)"
      return "nomad.var.block(\(inNamespace)\(path.contains(".") ? "" : "." + region))"
    default: return withoutSecrets.description
    }
  }
}
