internal import Codec
package import Model

extension JobTask {
  /// The texts of the task in which `${…}` can stand for a secret.
  package var interpolatedTexts: [String] {
    var part = JobTask()
    part.user = user
    part.config = config
    part.artifacts = artifacts
    part.services = services
    part.volumeMounts = volumeMounts

    // The bytes are this process's own encoding, so decoding them does not fail.
    let fields = (try? JSON.decode(JSONValue.self, from: JSON.encode(part))) ?? .null
    let paths: [String?] = templates.flatMap { [$0.sourcePath, $0.destPath, $0.changeScript?.command] }
    return Self.texts(in: fields) + env.flatMap { [$0.key, $0.value] } + paths.compactMap { $0 }
  }

  private static func texts(in value: JSONValue) -> [String] {
    value.stringValue.map { [$0] } ?? (value.arrayValue ?? value.objectValue?.members.map(\.value) ?? []).flatMap(texts)
  }
}
