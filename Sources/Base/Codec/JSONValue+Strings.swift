extension JSONValue {
  /// The same value with every string replaced. `change` also gets the key of the nearest member that holds the string.
  public func mappingStrings(key: String = "", _ change: (_ key: String, _ text: String) -> String) -> JSONValue {
    switch self {
    case .string(let text): return .string(change(key, text))
    case .array(let elements): return .array(elements.map { $0.mappingStrings(key: key, change) })
    case .object(let object):
      var result: JSONObject = JSONObject()
      for (name, member) in object.members { result[name] = member.mappingStrings(key: name, change) }
      return .object(result)
    default: return self
    }
  }
}
