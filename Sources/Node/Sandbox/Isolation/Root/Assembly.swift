import Linux

// The job's files among the host's, so that the task sees each change of either.
//
// An overlay would keep showing a file that has been replaced, and a mount on a bound file goes away when the host replaces
// that file. Only a symbolic link follows a name. So a bound directory that receives files or mounts of the job is assembled
// in memory from its entries: a bind for each directory, and a link for each file.
//
//     /etc/ssl        a bind of the host's directory
//     /etc/passwd     a link to /.host-etc/passwd
//     /etc/app.conf   a link to /.job/etc/app.conf
//
// `RunningAssembly` adds the names that the host creates later.
extension Child {
  /// Where the task's directory is seen without the mounts on it.
  private static let jobPlace: String = "/.job"
  /// The kernel follows no more links in one path.
  private static let mostLinks: Int = 40

  private struct Assembly {
    let entry: ChrootEntry
    let reader: String
    /// These are left to later steps.
    let mountTargets: [String]
    /// Copies have the job's files already. They only need a mount point that the host cannot remove.
    let copyTargets: [String]

    func hostPath(of target: String) -> String { entry.hostPlace + target.dropFirst(entry.target.count) }
    func hasMount(below target: String) -> Bool { (mountTargets + copyTargets).contains { $0.hasPrefix(target + "/") } }
  }

  /// Covers a bound entry with an assembled directory, if the job adds anything to it.
  mutating func assemble(_ entry: ChrootEntry, reader: String) throws(SystemError) {
    let assembly = Assembly(
      entry: entry, reader: reader, mountTargets: laterTargets(below: entry),
      copyTargets: targets(of: entry.separateDirectories, in: entry))
    let hasJobFiles = try !jobEntries(at: entry.target).isEmpty
    guard hasJobFiles || assembly.hasMount(below: entry.target) else { return }
    if hasJobFiles { try showJobFiles() }

    let bound = try openTarget(entry.target, directory: true, followLinks: false)
    try DetachedMount.clone(bound, recursive: true)
      .attach(to: try openTarget(entry.hostPlace, directory: true, followLinks: false))

    let memory = try DetachedMount.create(
      type: "tmpfs", options: [("source", RunningAssembly.mountSource), ("mode", "755")] + taskOwner,
      attributes: [.noSetuid, .noDevices])
    try memory.attach(to: bound)
    try fill(memory.descriptor, at: entry.target, assembly)
    assembled.append(OpenFile(memory.intoDescriptor()))
  }

  /// The targets of the mounts and entries that will be laid into an entry.
  func laterTargets(below entry: ChrootEntry) -> [String] {
    let targets: [String] = plan.steps.compactMap { step in
      switch step {
      case .mount(let mount): mount.target
      case .chrootEntry(let other, _, _, _): other.target
      default: nil
      }
    }
    return targets.map { Self.path(of: $0.pathSegments) }.filter { $0.hasPrefix(entry.target + "/") }
  }

  static func path(of names: [some StringProtocol]) -> String { "/" + names.joined(separator: "/") }

  private func fill(_ directory: borrowing FileDescriptor, at path: String, _ assembly: Assembly) throws(SystemError) {
    let ofJob = try jobEntries(at: path)
    let ofHost = try hostEntries(at: assembly.hostPath(of: path), reader: assembly.reader)

    /// Whether a link leads to a name beside it that has files or mounts of the job, which the host's side lacks.
    func leadsToJob(_ text: String) -> Bool {
      var name = text
      for _ in 0..<Self.mostLinks {
        let hasMount = assembly.mountTargets.contains { Self.isPath($0, within: "\(path)/\(name)") }
        if hasMount || ofJob[name] != nil { return true }
        guard case .link(let next) = ofHost[name] else { break }
        name = next
      }
      return false
    }

    for name in Set(ofJob.keys).union(ofHost.keys) {
      let target = "\(path)/\(name)"
      let hostPath = assembly.hostPath(of: target)
      if assembly.mountTargets.contains(target) { continue }

      switch (ofJob[name], ofHost[name]) {
      case (.directory, .directory), (nil, .directory):
        let hasJobFiles = ofJob[name] == nil ? false : try !jobEntries(at: target).isEmpty
        let isMixed = hasJobFiles || assembly.hasMount(below: target)
        let place = try makeDirectory(name, in: directory)
        if isMixed && !assembly.copyTargets.contains(target) {
          try fill(place, at: target, assembly)
        } else if let source = try? OpenFile(openBelowEntry(hostPath, reader: assembly.reader)) {
          // The host may have removed it since it was listed.
          try DetachedMount.clone(source.descriptor, recursive: true).attach(to: place)
        }
      case (.directory, _):
        let source = try openBelowEntry(Self.jobPlace + target, reader: assembly.reader)
        try DetachedMount.clone(source, recursive: false).attach(to: try makeDirectory(name, in: directory))
      case (.link(let text), _):
        try directory.makeSymbolicLink(name, to: text)
      case (.file, _):
        try directory.makeSymbolicLink(name, to: Self.jobPlace + target)
      case (nil, .link(let text)) where text.contains("/") || leadsToJob(text):
        // Programs read such links, as /etc/localtime. Those within a directory change with each version of a library.
        try directory.makeSymbolicLink(name, to: text)
      case (nil, _):
        try directory.makeSymbolicLink(name, to: hostPath)
      }
    }
  }

  private func makeDirectory(_ name: String, in parent: borrowing FileDescriptor) throws(SystemError) -> FileDescriptor
  {
    try asTaskRoot { () throws(SystemError) in try parent.ensureDirectory(name) }
  }

  /// Replaces the job's templates in an entry's overlays by links to them.
  mutating func linkRenderedFiles(of entry: ChrootEntry) throws(SystemError) {
    for target in entry.renderedTargets {
      let parent = Files.parent(of: target)
      guard let name = target.pathSegments.last.map(String.init), case .file = try jobEntries(at: parent)[name],
        let place = try? OpenFile(rootFile().descriptor.open(beneath: "." + parent, [.path, .directory])),
        try place.descriptor.status().mountID != rootFile().descriptor.status().mountID
      else { continue }

      try showJobFiles()
      // This fails on a bind, which is assembled instead.
      try? asTaskRoot { () throws(SystemError) in
        try place.descriptor.remove(name)
        try place.descriptor.makeSymbolicLink(name, to: Self.jobPlace + target)
      }
    }
  }

  private mutating func showJobFiles() throws(SystemError) {
    guard jobFiles == nil else { return }

    let mount = try DetachedMount.clone(try rootFile().descriptor, recursive: false)
    if plan.steps.contains(.readOnlyRoot) { try mount.set([.readOnly]) }
    try mount.attach(to: try openTarget(Self.jobPlace, directory: true, followLinks: false))
    jobFiles = OpenFile(mount.intoDescriptor())
  }

  // MARK: - Listing

  enum Item: Equatable {
    case directory
    case link(String)
    /// Any other kind.
    case file
  }

  /// What the job has in a directory of its root. No link is followed.
  private func jobEntries(at path: String) throws(SystemError) -> [String: Item] {
    guard !newPlaces.contains(path), let taskDirectory,
      let directory = try? OpenFile(taskDirectory.descriptor.open(beneath: "." + path, [.readOnly, .directory]))
    else { return [:] }
    return try Self.items(in: directory.descriptor)
  }

  /// What the reader can list in a directory that is laid in.
  private func hostEntries(at path: String, reader: String) throws(SystemError) -> [String: Item] {
    do throws(SystemError) {
      return try asReader(reader) { () throws(SystemError) in
        try Self.items(in: try rootFile().descriptor.open(beneath: "." + path, [.readOnly, .directory]))
      }
    } catch {
      guard error.errno == .permissionDenied || error.errno == .noSuchFile else { throw error }
      return [:]
    }
  }

  static func items(in directory: borrowing FileDescriptor) throws(SystemError) -> [String: Item] {
    var items: [String: Item] = [:]
    for entry in try directory.entries() {
      // Not every file system lists kinds. What is removed meanwhile is left out.
      switch entry.kind == .regular ? .regular : try? directory.status(of: entry.name).kind {
      case .directory: items[entry.name] = .directory
      case .symbolicLink: items[entry.name] = (try? directory.readSymbolicLink(entry.name)).map(Item.link)
      case nil: continue
      default: items[entry.name] = .file
      }
    }
    return items
  }
}
