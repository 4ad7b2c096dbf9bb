internal import Codec
internal import Model

/// A client node of the old cluster.
struct SourceNode {
  let json: JSONValue
  /// The metadata that was set while it ran; nil if it cannot be asked, as after it has moved.
  var dynamic: [String: String?]?

  var id: String { json.text("ID") }
  var name: String { json.text("Name") }
  var isUp: Bool { json["Status"] != "down" }

  /// All its metadata but what Nomad gives every node for Envoy.
  var meta: [String: String] {
    let pairs: [(key: String, value: JSONValue)] = json["Meta"]?.objectValue?.members ?? []
    return pairs.filter { !$0.key.hasPrefix("connect.") }.reduce(into: [:]) { $0[$1.key] = $1.value.stringValue }
  }

  /// The blocks of one kind in its configuration, by name.
  func configured(_ key: String) -> [(key: String, value: JSONValue)] {
    // Dynamic host volumes are listed there too, with their ids.
    (json[key]?.objectValue?.members ?? []).filter { $0.value.text("ID").isEmpty }.sorted { $0.key < $1.key }
  }
}

/// A volume of the old cluster.
struct SourceVolume<Volume: FieldValue> {
  let volume: Volume
  /// The jobs with an allocation that uses it now, and may write to it.
  let writers: [String]

  init(_ json: JSONValue) throws {
    var object: JSONObject = json.objectValue ?? JSONObject()
    for key in ["Allocations", "ReadAllocs", "WriteAllocs"] { object[key] = nil }
    volume = try JSONValue.object(object).decoded()
    let users: [JSONValue] = json.list("Allocations").filter { allocation in
      ["pending", "running", "unknown"].contains(allocation.text("ClientStatus"))
        && json["ReadAllocs"]?.objectValue?.keys.contains(allocation.text("ID")) != true
    }
    writers = Set(users.map { $0.text("JobID") }).sorted()
  }
}

/// Records that a migration only looks into are left as JSON, so that any version of Nomad can be read.
extension JSONValue {
  /// A member's text; empty if there is none.
  func text(_ key: String) -> String { self[key]?.stringValue ?? "" }

  /// A member's elements.
  func list(_ key: String) -> [JSONValue] { self[key]?.arrayValue ?? [] }

  /// A member that is an index, a version or a count; 0 if there is none.
  func number(_ key: String) -> UInt64 { self[key]?.integer(in: 0...UInt64.max) ?? 0 }

  func decoded<Value: FieldValue>() throws -> Value { try JSON.decode(Value.self, from: JSON.encode(self)) }
}
