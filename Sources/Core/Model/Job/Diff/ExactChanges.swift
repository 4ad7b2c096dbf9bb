public import Codec

extension FieldChange {
  /// Lists every value in which two records differ, by its path in their JSON, such as `TaskGroups[0].Meta.owner`.
  ///
  /// This is for records that differ although their `StructuralDiff` is empty. That diff is made for reading: it takes an empty
  /// value for an absent value, and ignores the order of blocks.
  /// - Parameter skipping: names of the records' own fields that are not compared.
  public static func exactChanges<Value: FieldValue>(
    from old: Value, to new: Value, skipping: Set<String> = []
  ) throws(CodecError) -> [FieldChange] {
    var before = try JSON.decode(JSONObject.self, from: JSON.encode(old))
    var after = try JSON.decode(JSONObject.self, from: JSON.encode(new))
    for name in skipping {
      before[name] = nil
      after[name] = nil
    }

    return changes(from: .object(before), to: .object(after), at: "")
  }

  private static func changes(from old: JSONValue, to new: JSONValue, at path: String) -> [FieldChange] {
    guard old != new else { return [] }

    switch (old, new) {
    case (.object(let before), .object(let after)):
      return Set(before.keys + after.keys).sorted().flatMap { key in
        changes(from: before[key] ?? .null, to: after[key] ?? .null, at: path.isEmpty ? key : "\(path).\(key)")
      }

    case (.array(let before), .array(let after)):
      return (0..<max(before.count, after.count)).flatMap { index in
        let earlier: JSONValue = index < before.count ? before[index] : .null
        let later: JSONValue = index < after.count ? after[index] : .null
        return changes(from: earlier, to: later, at: "\(path)[\(index)]")
      }

    default:
      var field = FieldChange(name: path, old: old.text(beside: new), new: new.text(beside: old))
      field.kind = old == .null ? .added : new == .null ? .deleted : .edited
      return [field]
    }
  }
}

extension JSONValue {
  /// A string keeps its quotes only beside a value of another type, so that `1` and `"1"` look different.
  fileprivate func text(beside other: JSONValue) -> String {
    if self == .null { return "" }
    if let string = stringValue, other == .null || other.stringValue != nil { return string }
    return JSON.text(self)
  }
}
