internal import Codec
internal import Linux

/// The files and directories of the host that hold the agent's secrets. Their modes are often 644, so tasks get them empty.
enum PrivatePaths {
  /// Where an installation keeps its configuration and its environment. A migrated host has the same keys in Nomad's directory.
  /// A new path is covered only after a moment, so all units are: `systemctl edit` creates the directory of a drop-in.
  private static let usual: [String] = [
    "/etc/default/serai", "/etc/nomad.d", "/etc/serai.d", "/etc/sysconfig/serai", "/etc/systemd/system",
  ]

  /// Blocks.
  /// - Parameters:
  ///   - configurationPaths: what `-config` named.
  ///   - object: the configuration as it was read.
  static func all(configurationPaths: [String], _ object: JSONObject) -> [String] {
    usual + configurationPaths + configurationPaths.flatMap(files(in:)) + keyFiles(in: .object(object))
  }

  /// A directory's files may be links to other places, and the directory may be one that tasks need, such as /etc.
  private static func files(in path: String) -> [String] {
    // The path of a single file does not open as a directory.
    let entries = (try? FileDescriptor.open(path, [.readOnly, .directory]).entries()) ?? []
    return entries.map(\.name).filter { $0.hasSuffix(".hcl") || $0.hasSuffix(".json") }.map { "\(path)/\($0)" }
  }

  /// Finds every `key_file` and `variables_key_file`, and the registry logins in a driver's `auth { config }`.
  private static func keyFiles(in value: JSONValue) -> [String] {
    if let elements = value.arrayValue { return elements.flatMap(keyFiles(in:)) }

    return (value.objectValue?.members ?? []).flatMap { member -> [String] in
      guard let path = member.value.stringValue else { return keyFiles(in: member.value) }
      let isKeyFile = member.key.hasSuffix("KeyFile") || member.key == "config"
      return isKeyFile && !path.isEmpty ? [path] : []
    }
  }
}
