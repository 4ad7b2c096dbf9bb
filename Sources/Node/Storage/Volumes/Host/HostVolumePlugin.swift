internal import ClientConfig
internal import Codec
internal import Linux
internal import Model
internal import Workload

/// Makes and deletes host volumes. Both calls block, and may be repeated.
protocol HostVolumePlugin: Sendable {
  func create(_ volume: DynamicHostVolume) throws(ClientError) -> HostVolumeOutcome
  func delete(_ volume: DynamicHostVolume) throws(ClientError)
}

/// The built-in plugin: a directory named for the volume's id.
struct MkdirPlugin: HostVolumePlugin {
  static let name: String = "mkdir"
  static let version: String = "0.0.1"
  let directory: String

  /// The owner and the mode of a volume's directory. What is nil stays as it is.
  private struct Access {
    let mode: UInt32?
    let uid: UInt32?
    let gid: UInt32?

    func apply(to folder: borrowing FileDescriptor) throws(SystemError) {
      try folder.setOwner(uid: uid ?? .max, gid: gid ?? .max)
      if let mode { try folder.setPermissions(mode) }
    }
  }

  func create(_ volume: DynamicHostVolume) throws(ClientError) -> HostVolumeOutcome {
    let known: [String] = ["mode", "uid", "gid", DynamicHostVolume.enforceCapacity]
    if let unknown = volume.parameters.keys.sorted().first(where: { !known.contains($0) }) {
      throw ClientError(
        .invalid, "unknown mkdir parameter \"\(unknown)\": it takes mode, uid, gid and enforce_capacity")
    }
    let access = try access(in: volume.parameters)
    let outcome: HostVolumeOutcome = try place(of: volume)
    do throws(SystemError) {
      // A task may have changed the owner or the mode since.
      if Files.exists(outcome.hostPath) { return outcome }
      let unfinished: String = outcome.hostPath + ".new"
      try Files.makeDirectories(unfinished, permissions: 0o700)
      let folder: FileDescriptor = try FileDescriptor.open(unfinished, [.readOnly, .directory, .noFollow])
      try folder.setPermissions(0o700)
      try access.apply(to: folder)
      try Files.rename(unfinished, to: outcome.hostPath)

      // Nothing would make the directory again after a power cut.
      try FileDescriptor.open(Files.parent(of: outcome.hostPath), [.readOnly, .directory]).synchronize()
    } catch {
      throw ClientError(.system, "\(error)")
    }
    return outcome
  }

  /// Like `create` for a volume that has been created before, but fails where that would make an empty one.
  func find(_ volume: DynamicHostVolume) throws(ClientError) -> HostVolumeOutcome {
    let shelter = VolumeShelter(directory: directory)
    guard let path = shelter.existingPath(of: volume.id) else { throw Self.missing("\(directory)/\(volume.id)") }
    do { try shelter.prepare() } catch { throw ClientError(.system, "\(error)") }

    if volume.parameters[DynamicHostVolume.enforceCapacity] == "true" {
      let sized = SizedVolume(at: path)
      do { try sized.disk.restore() } catch { throw ClientError(.system, "\(error)") }
      guard sized.disk.exists, Files.exists(sized.dataPath) else { throw Self.missing(sized.dataPath) }
    }
    return try create(volume)
  }

  /// Gives a volume's directory the owner and the mode that an update changes. The others stay, because a task may have set them.
  func update(_ path: String, from old: DynamicHostVolume, to new: DynamicHostVolume) throws(ClientError) {
    let changed = new.parameters.filter { old.parameters[$0.key] != $0.value }
    if changed.isEmpty { return }

    let access = try access(in: changed)
    do throws(SystemError) {
      let folder = try FileDescriptor.open(path, [.readOnly, .directory])
      try access.apply(to: folder)
      try folder.synchronize()
    } catch {
      throw ClientError(.system, "\(error)")
    }
  }

  /// Mounts the disk of an enforced size that a registered path lies on, if this plugin has once made that path.
  func restoreDisk(below path: String) throws(ClientError) {
    let sized = SizedVolume(at: Files.parent(of: path))
    guard sized.dataPath == path, let id = sized.disk.path.pathSegments.last.flatMap({ Identifier(String($0)) }),
      VolumeShelter(directory: directory).paths(of: id).contains(sized.disk.path)
    else { return }

    do { try sized.disk.restore() } catch { throw ClientError(.system, "\(error)") }
  }

  static func missing(_ path: String) -> ClientError {
    ClientError(.notFound, "the directory \(path) is missing: mount its disk, or put it back")
  }

  func delete(_ volume: DynamicHostVolume) throws(ClientError) {
    for path in VolumeShelter(directory: directory).paths(of: volume.id) {
      do { try SizedVolume(at: path).disk.remove() } catch { throw ClientError(.system, "\(error)") }
    }
  }

  /// Where the volume's directory belongs. Mounts the disk of a volume that has one.
  private func place(of volume: DynamicHostVolume) throws(ClientError) -> HostVolumeOutcome {
    var outcome: HostVolumeOutcome = .init()
    do throws(SystemError) { outcome.hostPath = try VolumeShelter(directory: directory).path(of: volume.id) } catch {
      throw ClientError(.system, "\(error)")
    }

    guard let text = volume.parameters[DynamicHostVolume.enforceCapacity], text != "false" else { return outcome }
    guard text == "true" else {
      throw ClientError(.invalid, "mkdir parameter enforce_capacity is \"\(text)\": write true or false")
    }

    let sized: SizedVolume = .init(at: outcome.hostPath)
    outcome.capacityBytes = try sized.ensure(for: volume)
    outcome.hostPath = sized.dataPath
    return outcome
  }

  private func access(in parameters: [String: String]) throws(ClientError) -> Access {
    Access(
      mode: try number("mode", in: parameters, radix: 8, limit: 0o7777),
      uid: try number("uid", in: parameters, radix: 10, limit: .max - 1),
      gid: try number("gid", in: parameters, radix: 10, limit: .max - 1))
  }

  private func number(_ key: String, in parameters: [String: String], radix: Int, limit: UInt32) throws(ClientError)
    -> UInt32?
  {
    guard let text = parameters[key] else { return nil }
    guard let value = UInt32(text, radix: radix), value <= limit else {
      throw ClientError(
        .invalid, "mkdir parameter \(key) is \"\(text)\": write a number up to \(String(limit, radix: radix))")
    }
    return value
  }
}

/// A program in `host_volume_plugin_dir`. It gets the operation as its argument and the rest as `DHV_*` variables, and prints JSON.
struct ExternalHostVolumePlugin: HostVolumePlugin {
  let name: String
  let settings: HostVolumeSettings

  /// The version that the program reports.
  func fingerprint() throws(ClientError) -> String {
    guard let version = try run("fingerprint", [:], timeout: .seconds(5))?["version"]?.stringValue, !version.isEmpty
    else {
      throw ClientError(.invalid, "fingerprint did not print JSON such as {\"version\": \"1.0.0\"}")
    }
    return version
  }

  func create(_ volume: DynamicHostVolume) throws(ClientError) -> HostVolumeOutcome {
    var variables: [String: String] = variables(of: volume)
    variables["CAPACITY_MIN_BYTES"] = String(volume.requestedCapacityMinBytes)
    variables["CAPACITY_MAX_BYTES"] = String(volume.requestedCapacityMaxBytes)
    let answer: JSONValue? = try run("create", variables, timeout: .seconds(60))
    var outcome: HostVolumeOutcome = HostVolumeOutcome()
    outcome.hostPath = answer?["path"]?.stringValue ?? ""
    if let bytes = answer?["bytes"], bytes != .null {
      guard let capacity = bytes.unquoted.integer(clampedTo: 0...OutsideNumbers.largest) else {
        throw ClientError(.invalid, "create printed \(JSON.text(bytes)) for \"bytes\": it must be a whole number")
      }
      outcome.capacityBytes = capacity
    }
    guard outcome.hostPath.isAbsolutePath, !outcome.hostPath.utf8.contains(0), Files.exists(outcome.hostPath) else {
      throw ClientError(
        .invalid, "create did not print JSON such as {\"path\": \"/a/b\", \"bytes\": 0} with a path that exists")
    }
    return outcome
  }

  func delete(_ volume: DynamicHostVolume) throws(ClientError) {
    var variables: [String: String] = variables(of: volume)
    variables["CREATED_PATH"] = volume.hostPath
    _ = try run("delete", variables, timeout: .seconds(60))
  }

  private func variables(of volume: DynamicHostVolume) -> [String: String] {
    [
      "VOLUMES_DIR": settings.directory, "PLUGIN_DIR": settings.pluginDirectory, "NAMESPACE": volume.namespace,
      "VOLUME_NAME": volume.name, "VOLUME_ID": volume.id.description, "NODE_ID": volume.nodeID.description,
      "NODE_POOL": volume.nodePool, "PARAMETERS": String(decoding: JSON.encode(volume.parameters), as: UTF8.self),
    ]
  }

  private func run(_ operation: String, _ variables: [String: String], timeout: Duration) throws(ClientError)
    -> JSONValue?
  {
    let path: String = "\(settings.pluginDirectory)/\(name)"
    let environment: [String] =
      ["PATH=\(HostVariables.defaultPath)", "DHV_OPERATION=\(operation)"]
      + variables.map { "DHV_\($0.key)=\($0.value)" }
    let result: ProgramResult
    do {
      result = try SpawnRequest(path: path, arguments: [path, operation], environment: environment).run(
        timeout: timeout)
    } catch {
      throw ClientError(.system, "\(error)")
    }
    let answer: JSONValue? = try? JSON.decode(JSONValue.self, from: result.output)
    guard result.status.exitCode == 0 else {
      let end: String = result.status.exitCode.map { "exit status \($0)" } ?? "signal \(result.status.signal ?? 0)"
      let reason: String = answer?["error"]?.stringValue ?? String(decoding: result.errors, as: UTF8.self)
      throw ClientError(
        .system, "\(end): \(reason.split(whereSeparator: \.isNewline).suffix(5).joined(separator: "; "))")
    }
    return answer
  }
}
