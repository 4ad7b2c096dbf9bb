internal import Codec
internal import Model
internal import Workload

/// Finds a `${secret.…}` that stands for nothing. Left as it is written, it would become the task's password.
enum SecretReferences {
  /// How many of a secret's keys a message lists.
  private static let mostKeysShown: Int = 20

  /// - Parameter values: by `secret.<name>.<key>`.
  static func problem(of task: JobTask, values: [String: String]) -> String? {
    let names: [String] = task.interpolatedTexts.flatMap(Interpolation.names)
    guard let unknown = names.filter({ $0.hasPrefix("secret.") && values[$0] == nil }).min() else { return nil }
    guard let secret = task.secrets.first(where: { (unknown + ".").hasPrefix("secret.\($0.name).") }) else {
      return
        "${\(unknown)} names no secret block of the task, which has \(task.secrets.map(\.name).joined(separator: ", "))"
    }
    let prefix: String = "secret.\(secret.name)."
    let keys: [String] = values.keys.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }.sorted()
    let shown: String = keys.prefix(mostKeysShown).joined(separator: ", ") + (keys.count > mostKeysShown ? ", …" : "")
    return "${\(unknown)} names no key of secret \"\(secret.name)\", which has \(keys.isEmpty ? "none" : shown)"
  }
}
