internal import Drivers
internal import Linux
internal import TemplateEngine
internal import Workload

/// The files that one rendering has given to `writeToFile`. They are written with the template's own file, so a rendering that
/// fails or lacks an answer writes none, and one that is repeated appends once.
struct SideFiles: Sendable {
  private struct File {
    let place: TaskPath
    var bytes: [UInt8] = []
    var appends: Bool = true
    var permissions: UInt32 = 0
    var owner: (uid: UInt32, gid: UInt32)?
  }

  private static let mostFiles: Int = 256

  private var files: [File] = []
  /// Of all calls.
  private var size: Int = 0

  var places: [TaskPlace] { files.map(\.place.place) }

  func hasSameContent(as other: SideFiles) -> Bool {
    files.elementsEqual(other.files) { $0.place == $1.place && $0.bytes == $1.bytes }
  }

  /// Blocks to look up names.
  mutating func add(_ call: TemplateFileWrite, in directories: TaskDirectories) throws(ClientError) {
    // Taken as a name, `${NOMAD_SECRETS_DIR}/key.pem` would put the key on the disk.
    guard !call.path.contains("${") else {
      throw ClientError(.invalid, "${…} is not replaced in a template's text: write a path such as \"secrets/key.pem\"")
    }
    guard !directories.isOfHost(call.path), let place = TaskPath(call.path, directories), !place.relative.isEmpty else {
      throw ClientError(.forbidden, "\"\(call.path)\" is no file in the task's directories (local/, secrets/, alloc/)")
    }
    let index: Int = files.firstIndex { $0.place == place } ?? files.count
    size += call.bytes.count
    guard index < Self.mostFiles, size <= TemplateInput.longest else {
      throw ClientError(
        .invalid, "a template can write \(Self.mostFiles) files and \(TemplateInput.longest >> 20) MiB in all")
    }
    let owner: (uid: UInt32, gid: UInt32)? =
      call.user.isEmpty && call.group.isEmpty
      ? nil
      : (try Self.id("user", call.user, HostVariables.userID), try Self.id("group", call.group, HostVariables.groupID))
    if index == files.count { files.append(File(place: place)) }
    if !call.appends { (files[index].bytes, files[index].appends) = ([], false) }
    files[index].bytes += call.bytes
    (files[index].permissions, files[index].owner) = (call.permissions, owner)
  }

  private static func id(_ kind: String, _ name: String, _ lookUp: (String) -> UInt32?) throws(ClientError) -> UInt32 {
    guard let id = name.isEmpty ? 0 : UInt32(name) ?? lookUp(name) else {
      throw ClientError(.invalid, "the node has no \(kind) \"\(name)\": use a decimal id")
    }
    return id
  }

  /// - Parameter onlyMissing: leaves the files that are there as they are.
  func write(onlyMissing: Bool, durable: Bool) throws(SystemError) {
    for file in files {
      let exists: Bool = (try? file.place.status()) != nil
      if exists, onlyMissing { continue }
      let before: [UInt8] = exists && file.appends ? try file.place.read(limit: TemplateInput.longest) : []
      try file.place.write(before + file.bytes, permissions: file.permissions, owner: file.owner, durable: durable)
    }
  }
}
