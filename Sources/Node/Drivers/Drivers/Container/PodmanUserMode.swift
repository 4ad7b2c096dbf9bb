internal import Isolation

/// Podman's modes of `userns` that ask for a user namespace: `keep-id[:uid=n,gid=n]`, `auto[:size=n]` and `nomap`.
struct PodmanUserMode {
  /// Whom `keep-id` names.
  var owner: KeptOwner?

  /// nil for any other mode. Mistakes are left with the decoder.
  init?(_ text: String, key: String, _ decoder: inout ConfigDecoder) {
    let name: Substring = text.prefix { $0 != ":" }
    guard let known = ["keep-id": ["uid", "gid", "size"], "auto": ["size"], "nomap": []][name] else { return nil }
    var values: [String: UInt32] = [:]
    for option in text.dropFirst(name.count + 1).split(separator: ",") where !option.contains("${") {
      let parts: [String] = option.split(separator: "=", omittingEmptySubsequences: false).map(String.init)
      if parts.count == 2, known.contains(parts[0]), let value = UInt32(parts[1]), value != .max {
        values[parts[0]] = value
      } else {
        let choices: String = known.isEmpty ? "none" : known.map { $0 + "=<number>" }.joined(separator: ", ")
        decoder.refuse("\(key): the option \"\(option)\" of \(name) is not supported (it takes \(choices))")
      }
    }
    // Podman keeps the ids of whoever starts the container: the agent, which is root.
    if name == "keep-id" { owner = KeptOwner(uid: values["uid"] ?? 0, gid: values["gid"] ?? 0) }
  }
}
