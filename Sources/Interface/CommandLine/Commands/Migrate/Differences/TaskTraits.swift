internal import Codec
internal import Model

/// What a migration asks about a task as Nomad has stored it.
extension JobTask {
  /// The proxy that Nomad has added for the mesh, which Serai's takes the place of.
  var isEnvoy: Bool { option("image").hasPrefix("${meta.connect.") }
  var isContainer: Bool { ContainerOptions.drivers.contains(driver) }
  var isExecOrJava: Bool { driver == "exec" || driver == "java" }

  /// The text of a driver's option; empty if it has none.
  func option(_ key: String) -> String { config[key]?.stringValue ?? "" }

  /// Whether a driver's option is anything but absent, false or empty.
  func sets(_ key: String) -> Bool { ![JSONValue.null, false, 0, "", [], [:]].contains(config[key] ?? .null) }

  /// Whether one of these options has `text` somewhere in its value, in any case.
  func mentions(_ text: String, in keys: String...) -> Bool {
    keys.contains { key in config[key].map { JSON.text($0).lowercased().contains(text) } ?? false }
  }

  var mountsSomething: Bool { sets("volumes") || sets("mount") || sets("mounts") || !volumeMounts.isEmpty }

  /// The named volumes that Docker or Podman keeps on the node for it.
  var namedVolumes: [String] {
    guard isContainer else { return [] }
    let mounts: [JSONValue] = ["mount", "mounts"].flatMap { config[$0]?.arrayValue ?? [] }
    let mounted: [String] = mounts.filter { mount in
      ["", "volume"].contains(mount.text("type")) && !JSON.text(mount).contains("\"device\"")
    }.map { $0.text("source") }
    // Without a volume driver, a name in `volumes` is a path in the task's directory.
    let listed: [String] = (sets("volume_driver") ? config["volumes"]?.arrayValue ?? [] : []).compactMap {
      $0.stringValue?.cut(atFirst: ":")?.before
    }
    return (mounted + listed).filter { !$0.isEmpty && !$0.contains("/") }
  }

  /// What stands between the delimiters of its templates. The text of one with a `source` is not in the job.
  var templateActions: [Substring] {
    templates.flatMap { template -> [Substring] in
      let left: String = template.leftDelim.flatMap { $0.isEmpty ? nil : $0 } ?? "{{"
      let right: String = template.rightDelim.flatMap { $0.isEmpty ? nil : $0 } ?? "}}"
      return (template.embeddedTmpl ?? "").split(separator: left, omittingEmptySubsequences: false).dropFirst().map {
        $0[..<($0.firstRange(of: right)?.lowerBound ?? $0.endIndex)]
      }
    }
  }

  /// Whether a template names one of these functions outside of a string.
  func templatesCall(_ functions: [String]) -> Bool {
    templateActions.contains { action in
      let code = action.split(omittingEmptySubsequences: false) { $0 == "\"" || $0 == "`" }.enumerated().filter {
        $0.offset.isMultiple(of: 2)
      }
      return code.flatMap { $0.element.split { !($0.isLetter || $0.isNumber || "_.$".contains($0)) } }.contains {
        functions.contains(String($0))
      }
    }
  }
}

extension TaskGroup {
  var isBridged: Bool { networks.contains { $0.mode == "bridge" } }
  /// Whether its tasks share a network that is not the host's.
  var hasOwnNetwork: Bool { networks.contains { !["", "host"].contains($0.mode) } }
  var staticPorts: [Port] { (networks + tasks.flatMap { $0.resources?.networks ?? [] }).flatMap(\.reservedPorts) }
  var declaredPorts: [Port] {
    staticPorts + (networks + tasks.flatMap { $0.resources?.networks ?? [] }).flatMap(\.dynamicPorts)
  }
}
