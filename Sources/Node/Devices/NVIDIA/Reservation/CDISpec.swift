internal import Codec
internal import Devices
internal import Linux
internal import YAML

/// A file of the Container Device Interface, which says what a container needs for each device.
///
/// Source: the CDI specification (SPEC.md of cncf-tags/container-device-interface).
struct CDISpec: Equatable {
  /// `containerEdits`.
  struct Edits: Equatable {
    var environment: [String: String] = [:]
    var nodes: [Node] = []
    var mounts: [DeviceMount] = []
    /// The links of NVIDIA's `create-symlinks` hook.
    var links: [Link] = []
    /// `additionalGids`: the groups whose nodes all users of the task may open.
    var groups: [UInt32] = []
    /// Where its `enable-cuda-compat` hook looks, if not in the usual place.
    var compatDirectory: String?
    /// Whether it has the hook `update-application-profile`.
    var hidesOtherGPUs: Bool = false
    /// What is not applied, for a warning.
    var unsupported: [String] = []
  }

  struct Node: Equatable {
    var spec: DeviceNodeSpec = DeviceNodeSpec()
    var major: UInt32?
    var minor: UInt32?
  }

  struct Link: Equatable {
    let target: String
    let path: String

    /// The absolute path that it leads to.
    var destination: String {
      var names: [Substring] = target.isAbsolutePath ? [] : path.pathSegments.dropLast()
      for name in target.pathSegments where name != "." {
        if name == ".." { _ = names.popLast() } else { names.append(name) }
      }
      return "/" + names.joined(separator: "/")
    }
  }

  static let gpuKind: String = "nvidia.com/gpu"

  /// What all its devices need.
  private(set) var common: Edits = Edits()
  private(set) var devices: [String: Edits] = [:]

  /// Nil for a spec of another kind of device.
  init?(_ bytes: [UInt8], isJSON: Bool) throws(PluginError) {
    let document: JSONValue
    do {
      document =
        isJSON ? try JSON.decode(JSONValue.self, from: bytes) : try YAMLDocument.read(bytes).map(Self.json) ?? .null
    } catch let error as YAMLError {
      throw PluginError("line \(error.line): \(error.problem)")
    } catch {
      throw PluginError("\(error)")
    }
    guard let kind = document["kind"]?.stringValue else { throw PluginError("it has no \"kind\"") }
    guard kind == Self.gpuKind else { return nil }
    common = try Self.edits(document["containerEdits"])
    for device in try Self.list(document, "devices") {
      guard let name = Self.text(device["name"]) else { throw PluginError("a device has no \"name\"") }
      devices[name] = try Self.edits(device["containerEdits"])
    }
  }

  private static func edits(_ value: JSONValue?) throws(PluginError) -> Edits {
    var edits = Edits()
    for entry in try list(value, "env") {
      let parts: [Substring] = text(entry)?.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false) ?? []
      guard parts.count == 2, !parts[0].isEmpty else { throw PluginError("env \(JSON.text(entry)) is not NAME=value") }
      edits.environment[String(parts[0])] = String(parts[1])
    }
    for entry in try list(value, "deviceNodes") {
      var node = Node(
        major: text(entry["major"]).flatMap { UInt32($0) }, minor: text(entry["minor"]).flatMap { UInt32($0) })
      node.spec.taskPath = try path(entry, "path")
      node.spec.hostPath = (text(entry["hostPath"]) ?? "").isEmpty ? node.spec.taskPath : try path(entry, "hostPath")
      if let permissions = text(entry["permissions"]), !permissions.isEmpty {
        node.spec.cgroupPermissions = permissions
      }
      guard node.spec.taskPath.hasPrefix("/dev/"), node.spec.hostPath.hasPrefix("/dev/") else {
        throw PluginError("device node \(node.spec.hostPath) at \(node.spec.taskPath) is not below /dev")
      }
      edits.nodes.append(node)
    }
    for entry in try list(value, "mounts") {
      var mount = DeviceMount()
      mount.taskPath = try path(entry, "containerPath")
      guard ["", "bind", "none"].contains(text(entry["type"]) ?? ""),
        !["proc", "sys", "dev"].contains(mount.taskPath.pathSegments.first ?? "dev")
      else {
        edits.unsupported.append("the mount at \(mount.taskPath)")
        continue
      }
      mount.hostPath = try path(entry, "hostPath")
      mount.readOnly = try list(entry, "options").contains("ro")
      edits.mounts.append(mount)
    }
    for hook in try list(value, "hooks") { add(hook, to: &edits) }
    edits.groups = try list(value, "additionalGids").compactMap { text($0).flatMap { UInt32($0) } }
    for key in ["intelRdt", "netDevices"] where value?[key] ?? .null != .null {
      edits.unsupported.append(key)
    }
    return edits
  }

  /// NVIDIA's hooks whose work is done for every task.
  private static let impliedHooks: [String] = ["chmod", "disable-device-node-modification", "update-ldcache"]

  /// Hooks are not run: what NVIDIA's are for is done without them.
  private static func add(_ hook: JSONValue, to edits: inout Edits) {
    let arguments: [String] = (hook["args"]?.arrayValue ?? []).compactMap(text).flatMap { word in
      word.hasPrefix("--") ? word.split(separator: "=", maxSplits: 1).map(String.init) : [word]
    }
    if arguments.contains("create-symlinks") {
      let pairs: [[Substring]] = arguments.map { $0.split(separator: "::") }.filter { $0.count == 2 }
      edits.links += pairs.map { Link(target: String($0[0]), path: String($0[1])) }
    } else if arguments.contains("enable-cuda-compat") {
      edits.compatDirectory = arguments.drop { $0 != "--cuda-compat-container-root" }.dropFirst().first
    } else if arguments.contains("update-application-profile") {
      edits.hidesOtherGPUs = true
    } else if !arguments.contains(where: impliedHooks.contains) {
      edits.unsupported.append(
        "the hook \((arguments.isEmpty ? [text(hook["path"]) ?? ""] : arguments).prefix(3).joined(separator: " "))")
    }
  }

  private static func list(_ object: JSONValue?, _ key: String) throws(PluginError) -> [JSONValue] {
    guard let value = object?[key], value != .null else { return [] }
    guard let list = value.arrayValue else { throw PluginError("\"\(key)\" is not a list") }
    return list
  }

  private static func path(_ object: JSONValue, _ key: String) throws(PluginError) -> String {
    guard let path = text(object[key]), path.isAbsolutePath, !path.pathSegments.contains(".."), !path.utf8.contains(0)
    else { throw PluginError("\"\(key)\" of \(JSON.text(object)) is not an absolute path") }
    return path
  }

  private static func text(_ value: JSONValue?) -> String? {
    value?.stringValue ?? value?.integer(in: 0...Int64.max).map { String($0) }
  }

  /// All scalars become strings, so that a device named 0 or 0:1 keeps its name.
  private static func json(_ node: YAMLNode) -> JSONValue {
    switch node.content {
    case .scalar(let text, let style):
      return style == .plain && ["", "~", "null"].contains(text) ? .null : .string(text)
    case .sequence(let elements): return .array(elements.map(json))
    case .mapping(let entries):
      var object = JSONObject()
      for (key, value) in entries {
        let converted: JSONValue = json(value)
        if key.isMergeKey {
          let merged = (converted.arrayValue ?? [converted]).flatMap { $0.objectValue?.members ?? [] }
          for (name, member) in merged where object[name] == nil { object[name] = member }
        } else if case .scalar(let name, _) = key.content {
          object[name] = converted
        }
      }
      return .object(object)
    }
  }
}
