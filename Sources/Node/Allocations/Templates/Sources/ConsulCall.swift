internal import Codec
internal import ConsulAPI
internal import TemplateEngine
internal import Workload

/// A call of one of Consul's template functions: what is asked, and what is picked from the answer.
struct ConsulCall: Equatable {
  var query: ConsulQuery
  /// Of `service`: nil for every tag.
  var tag: String?
  /// Of `service`: the states of the instances that are wanted.
  var states: Set<String> = ["passing"]

  private static let allStates: Set<String> = ["passing", "warning", "critical", "maintenance"]

  /// Nil for another function.
  /// - Throws: `.invalid` for arguments that make no sense.
  init?(_ dependency: TemplateDependency) throws(ClientError) {
    let function = dependency.function.description
    let arguments = dependency.arguments.map(\.description)
    var rest = arguments.first ?? ""
    /// Takes the part after a marker off the end.
    func suffix(_ marker: Unicode.Scalar) -> String? {
      guard let (before, after) = rest.cut(atFirst: marker) else { return nil }
      rest = before
      return after
    }
    let usage: String
    var (datacenter, near): (String?, String?)
    var isValid = true
    switch function {
    case "key", "keyExists", "keyExistsGet", "keyOrDefault", "ls", "safeLs", "tree", "safeTree":
      (usage, datacenter) = ("path[@datacenter]", suffix("@"))
      let path = rest.hasPrefix("/") ? String(rest.dropFirst()) : rest
      let isKey = function.hasPrefix("key")
      query = ConsulQuery(isKey ? .key(path) : .keys(prefix: path))
      isValid = !(isKey && path.isEmpty) && !path.split(atASCII: "/").contains { $0 == "." || $0 == ".." }
    case "service":
      usage = "[tag.]name[@datacenter][~near][|passing,warning,critical,maintenance,any]"
      rest = arguments.joined(separator: "|")
      let filter = (suffix("|") ?? "").split { $0 == "," || $0 == "|" || $0 == " " }.map(String.init)
      (near, datacenter) = (suffix("~"), suffix("@"))
      // A tag may have dots in it; a name can't.
      let dot = rest.lastIndex(of: ".")
      tag = dot.map { String(rest[..<$0]) }
      let name = dot.map { String(rest[$0...].dropFirst()) } ?? rest
      query = ConsulQuery(.service(name))
      if !filter.isEmpty { states = filter.contains("any") ? Self.allStates : Set(filter) }
      isValid = Self.isName(name) && tag != "" && Self.allStates.union(["any"]).isSuperset(of: filter)
    case "services", "nodes":
      usage = function == "nodes" ? "[@datacenter][~near]" : "[@datacenter]"
      (near, datacenter) = (function == "nodes" ? suffix("~") : nil, suffix("@"))
      query = ConsulQuery(function == "nodes" ? .nodes : .services)
      isValid = rest.isEmpty
    case "node":
      (usage, datacenter) = ("[name][@datacenter]", suffix("@"))
      query = ConsulQuery(.node(rest))
      isValid = rest.isEmpty || Self.isName(rest)
    case "datacenters":
      query = ConsulQuery(.datacenters)
      query.onlyReachable = !arguments.isEmpty
      return
    default: return nil
    }
    guard isValid, [datacenter, near].allSatisfy({ $0.map(Self.isName) ?? true }) else {
      throw ClientError(.invalid, "\(dependency): write \(function) \"\(usage)\"")
    }
    (query.datacenter, query.near) = (datacenter ?? "", near ?? "")
  }

  private static func isName(_ text: String) -> Bool {
    !text.allSatisfy { $0 == "." } && text.allSatisfy { $0.isLetter || $0.isNumber || "-_.".contains($0) }
  }
}
