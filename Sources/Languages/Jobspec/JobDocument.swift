public import Codec
public import Model

/// A parsed job that remembers which lists and maps were written empty. The model does not tell those from absent ones.
public struct JobDocument: Sendable {
  /// The job; changes to it show in `json()`.
  public var job: Job
  private let written: JSONObject

  /// - Parameter written: the job as the jobspec spelled it; empty when that is not known.
  public init(job: Job, written: JSONObject = JSONObject()) {
    self.job = job
    self.written = written
  }

  /// The job in the API's shape, with `[]` and `{}` instead of `null` for what was written empty.
  public func json() throws(CodecError) -> JSONValue {
    Self.restoringEmpty(try JSON.decode(JSONValue.self, from: JSON.encode(job)), from: .object(written))
  }

  private static func restoringEmpty(_ value: JSONValue, from written: JSONValue) -> JSONValue {
    switch (value, written) {
    case (.null, .array(let elements)) where elements.isEmpty: return written
    case (.null, .object(let object)) where object.isEmpty: return written
    case (.array(let elements), .array(let originals)) where elements.count == originals.count:
      return .array(zip(elements, originals).map { restoringEmpty($0, from: $1) })
    case (.object(var object), .object(let originals)):
      for (key, original) in originals.members {
        if let member = object[key] { object[key] = restoringEmpty(member, from: original) }
      }
      return .object(object)
    default: return value
    }
  }
}
