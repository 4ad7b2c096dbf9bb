import Linux

/// What a child that waits for a task makes besides the common steps, for the task that is expected: a user namespace with
/// its ids, /dev, and what of the host is laid into its root. Most of a start's time goes into these.
///
/// The task may turn out to be another one. So everything that was made says for what, and the task's own step makes what
/// it needs where that is not it; and whatever goes wrong here is left to that step to meet again, and to tell.
public struct Preparation: Sendable, Equatable {
  struct Entry: Sendable, Equatable {
    var entry: ChrootEntry
    var isReadOnly: Bool
    var reader: String
  }
  /// The ids of the expected task.
  public var userNamespace: UserNamespace?
  /// Layers are made at this path with their name behind it, in a directory on the file system of the tasks' own
  /// layers; nil: none are made.
  public var layersPrefix: String?
  /// Of the cgroup, as far as the next task's are written whatever was written before.
  public private(set) var limits = CgroupLimits()
  var entries: [Entry] = []
  var sharedMemoryBytes: UInt64?
  var hasIPC = false
  var sharesDevices: Bool = true

  /// For a task like the one of this plan.
  public init(like plan: Plan) {
    limits = plan.limits
    (limits.cpus, limits.ioWeight, limits.hugePages) = (nil, nil, [])
    limits.diskRates = nil
    // On cgroup v2 a second set of rules could only narrow the first.
    if plan.hasOwnDevices { limits.devices = nil }
    for step in plan.steps {
      switch step {
      case .userNamespace(let range): userNamespace = range
      case .chrootEntry(let entry, _, let isReadOnly, let reader):
        entries.append(Entry(entry: entry, isReadOnly: isReadOnly, reader: reader))
      case .mountDevices(let bytes, let ipc, let own):
        (sharedMemoryBytes, hasIPC, sharesDevices) = (bytes, ipc, own.isEmpty)
      default: continue
      }
    }
  }
}

/// What was made of a `Preparation`. The mounts are attached aside, where they go with the old root if nobody needs them:
/// dropping one by itself would cost a grace period of the kernel's.
struct Prepared {
  struct Entry {
    var mount: OpenFile
    var isReadOnly: Bool
    /// As whom it looks into the host's directory.
    var reader: String
    /// The layer's directory, to be moved to the task.
    var layer: String?
    /// The host's directory as it was.
    var device: UInt64
    var inode: UInt64
  }
  struct Devices {
    var mount: OpenFile
    var sharedMemoryBytes: UInt64
    var hasIPC: Bool
    var isShared: Bool
  }
  var range: UserNamespace?
  var entries: [ChrootEntry: Entry] = [:]
  var devices: Devices?
  /// The host's accounts at the time: the overlays read with the ids and groups that their reader had then.
  var accountsVersion: [FileStatus?] = Child.hostAccountsVersion
}

extension Child {
  /// Whether notes are kept back, and whether there was one: then what it is about must be made for the task itself.
  final class Notes {
    var areKeptBack = false
    var isOne = false
  }

  mutating func prepare(_ preparation: Preparation) {
    notes.areKeptBack = true
    defer { notes.areKeptBack = false }
    if let range = preparation.userNamespace {
      do {
        try makeUserNamespace(range)
      } catch {
        // Everything else depends on it.
        return forgetUserNamespace()
      }
    }
    var made = Prepared(range: preparation.userNamespace)
    for (number, entry) in preparation.entries.prefix(Templates.readyPlaces).enumerated() {
      // Of a bind, only the user namespace takes time.
      if let ids = entry.entry.bind, bindNamespace(for: ids) != nil { continue }

      notes.isOne = false
      made.entries[entry.entry] = (try? prepare(entry, number: number, preparation.layersPrefix)) ?? nil
    }
    if let bytes = preparation.sharedMemoryBytes {
      let mount = try? newDevices(
        at: try FileDescriptor.open("\(resources.templates)/\(Templates.ready)/dev", [.path, .directory]),
        sharedMemoryBytes: bytes, ipc: preparation.hasIPC, isShared: preparation.sharesDevices)
      made.devices = mount.map {
        Prepared.Devices(
          mount: $0, sharedMemoryBytes: bytes, hasIPC: preparation.hasIPC, isShared: preparation.sharesDevices)
      }
    }
    prepared = made
    endNamespaceHelper()
  }

  /// Lets go of what was made for a task with other ids.
  mutating func forgetUserNamespace() {
    prepared = nil
    namespaceHelper = nil
    userNamespace = nil
    bindNamespaces = [:]
    ids = nil
  }

  private func prepare(_ entry: Preparation.Entry, number: Int, _ layersPrefix: String?) throws(SystemError)
    -> Prepared.Entry?
  {
    let source = entry.entry.shownDirectory
    // Links are made for the task, and so are files and what is not there.
    guard try Files.readLink(source) == nil, try FileStatus.of(source, followLink: false).kind == .directory else {
      return nil
    }
    let object = try FileDescriptor.open(source, [.path, .directory])
    let status = try object.status()
    let mount: DetachedMount
    var layer: String?
    if entry.isReadOnly {
      mount = try readOnlyOverlay(entry.entry, object, reader: entry.reader)
    } else {
      guard let layersPrefix else { return nil }
      let path = layersPrefix + Self.layerName(of: entry.entry.target)
      layer = path
      mount = try overlay(
        entry.entry, lower: object, layer: try Self.ensureLayer(path, like: status), reader: entry.reader)
    }
    if notes.isOne { return nil }
    // No name is looked up in it yet: the overlay would keep showing that file after the host has replaced it.
    try mount.attach(to: try FileDescriptor.open("\(resources.templates)/\(Templates.ready)/\(number)", [.path]))
    return Prepared.Entry(
      mount: OpenFile(mount.intoDescriptor()), isReadOnly: entry.isReadOnly, reader: entry.reader, layer: layer,
      device: status.device, inode: status.inode)
  }

  /// Lays in what was made ahead for an entry; false when that is not what this task needs.
  func usePrepared(
    _ entry: ChrootEntry, layers: String, readOnly: Bool, reader: String
  ) throws(SystemError) -> Bool {
    guard let ready = prepared?.entries[entry], ready.isReadOnly == readOnly, ready.reader == reader,
      // It was made with what the host's files say about the reader.
      plan.directoryAccount == nil,
      reader == "nobody" || prepared?.accountsVersion == Self.hostAccountsVersion,
      // The host may have another directory there by now.
      let status = try? FileStatus.of(entry.shownDirectory, followLink: false), status.device == ready.device,
      status.inode == ready.inode
    else { return false }
    let target = try openTarget(entry.target, directory: true, followLinks: false)
    guard try ownFiles(entry, at: target) == nil else { return false }
    if let layer = ready.layer {
      try Files.makeDirectories(layers, permissions: 0o700)
      do {
        try Files.rename(layer, to: "\(layers)/\(Self.layerName(of: entry.target))")
      } catch {
        // The task has written into a layer of its own before, or has its layers on another file system.
        return false
      }
    }
    try DetachedMount.attach(mountOf: ready.mount.descriptor, to: target)
    return true
  }
}
