internal import Images
internal import Isolation
internal import Linux

/// The user and group ids that an image names.
struct ImageIDs: Sendable {
  var passwd: [UInt8] = []
  var group: [UInt8] = []
  /// The owners of its files that are above 65535.
  var owners: [UInt32] = []
  /// Whether a program's file capability lets users other than root bind ports below 1024.
  var bindsLowPorts: Bool = false

  /// The ids above 65535 of all its accounts and owners.
  var all: [UInt32] { NamedIDs.all(in: String(decoding: passwd + [10] + group, as: UTF8.self)) + owners }

  /// The ids of `user[:group]` and of additional groups.
  func ids(of user: String, groups: [String]) -> [UInt32] {
    let accounts = Accounts(passwd: passwd, group: group)
    let account: [UInt32] = accounts.account(inImage: user).map { [$0.uid, $0.gid] + $0.groups } ?? []
    return NamedIDs.all(in: user) + account + groups.compactMap(accounts.groupID)
  }
}

extension ImageIDs {
  /// Blocks.
  init(of image: Image) {
    /// The file of the topmost layer that has one. No link is followed.
    func read(_ path: String) -> [UInt8] {
      for layer in image.layers.reversed() {
        // By its name first: it may be a device.
        guard let place = try? OpenFile(FileDescriptor.open(layer, [.path, .directory]).open(beneath: path, [.path])),
          (try? place.descriptor.status().kind) == .regular
        else { continue }
        let file: OpenFile? = try? OpenFile(FileDescriptor.open("/proc/self/fd/\(place.descriptor.number)"))
        return withExtendedLifetime(place) { (try? file?.descriptor.readAll(limit: 1 << 20)) ?? [] }
      }
      return []
    }
    self.init(passwd: read("etc/passwd"), group: read("etc/group"))
    (owners, bindsLowPorts) = image.rightsOfFiles()
  }
}
