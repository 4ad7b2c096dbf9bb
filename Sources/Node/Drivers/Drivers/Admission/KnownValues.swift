internal import Codec

/// Takes out of a `config` block what only a node can interpolate.
struct KnownValues {
  /// Texts that are acceptable where a value is required, by its key.
  let standIns: [String: String]

  /// A `config` block, or a block in it, without what has a variable.
  func callAsFunction(_ block: JSONObject) -> JSONObject {
    var result: JSONObject = JSONObject()
    for (key, value) in block.members where !key.isInterpolated {
      if let kept = known(value, of: key) { result[key] = kept }
    }
    return result
  }

  private func known(_ value: JSONValue, of key: String) -> JSONValue? {
    switch value {
    case .string(let text) where text.isInterpolated:
      if key == "args" { return "argument" }
      guard key == "volumes" else { return standIns[key].map { .string($0) } }
      // The rest can be checked if the variables end before it.
      guard let colon = text.firstIndex(of: ":"), !text[colon...].contains("}") else { return nil }
      return .string("/source" + text[colon...])
    case .array(let elements): return .array(elements.compactMap { known($0, of: key) })
    case .object(let block):
      // What is required and allowed in these depends on their other values.
      let isUnknown: Bool =
        key == "driver_config" ? JSON.text(value).isInterpolated : block["type"]?.stringValue?.isInterpolated == true
      return isUnknown
        ? nil : .object(key.hasPrefix("mount") || key == "devices" ? self(block) : withoutStandIns(block))
    default: return value
    }
  }

  /// Maps such as `sysctl` and `labels` have keys of the user's choice.
  private func withoutStandIns(_ block: JSONObject) -> JSONObject {
    var result: JSONObject = self(block)
    for (key, value) in block.members where value.stringValue?.isInterpolated == true { result[key] = nil }
    return result
  }
}

extension String {
  var isInterpolated: Bool { contains("${") }
}
