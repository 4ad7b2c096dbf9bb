import Linux

/// What the steps of a plan need in the task's "/", and what is new there in a first start.
struct RootPlaces {
  private var directories: [String] = []
  private var links: [(name: String, text: String)] = []

  /// - Parameter mayLook: whether to look at a path of the host's, to see what it is; its place is left out if not.
  init(of plan: Plan, mayLook: (String) -> Bool = { _ in true }) {
    for step in plan.steps {
      switch step {
      case .chrootEntry(let entry, _, _, _):
        guard let name = Self.onlyComponent(of: entry.target) else { continue }
        if !mayLook(entry.source) {
          continue
        } else if let text = (try? Files.readLink(entry.source)) ?? nil {
          links.append((name, text))
        } else if (try? FileStatus.of(entry.source, followLink: false).kind) == .directory {
          directories.append(name)
        }
      case .mount(let mount):
        guard let name = Self.onlyComponent(of: mount.target) else { continue }
        // Files are bound, too.
        if case .bind(let source) = mount.source,
          !mayLook(source) || (try? FileStatus.of(source).kind) != .directory
        {
          continue
        }
        directories.append(name)
      case .placeProc: directories.append("proc")
      case .placeSys: directories.append("sys")
      case .mountDevices: directories.append("dev")
      default: continue
      }
    }
  }

  /// The name of a place that lies in "/" itself.
  private static func onlyComponent(of target: String) -> String? {
    let components = target.pathSegments
    return components.count == 1 ? components.first.map(String.init) : nil
  }

  /// Makes them. What cannot be made, or is there, is its step's to tell or to use.
  ///
  /// - Returns: the directories that were not there, and the links that are there now, as paths inside.
  @discardableResult
  func make(in root: borrowing FileDescriptor) -> (directories: [String], links: [String]) {
    var made: (directories: [String], links: [String]) = ([], [])
    for name in directories where (try? root.makeDirectory(name)) != nil { made.directories.append("/" + name) }
    for (name, text) in links
    where (try? root.makeSymbolicLink(name, to: text)) != nil || (try? root.readSymbolicLink(name)) == text {
      made.links.append("/" + name)
    }
    return made
  }
}

extension Child {
  /// Makes them at once, and not each in its step: the ids of files would change twice for each.
  mutating func makePlaces(in root: OpenFile) {
    let places = RootPlaces(of: plan)
    try? asTaskRoot { () throws(SystemError) in
      (newPlaces, linkedPlaces) = places.make(in: root.descriptor)
    }
  }

  /// The same for a child that has just been told of its task: it finds them when it comes to them, and makes the others
  /// itself. For whoever has nothing to do meanwhile; the file system takes as long for them as the kernel for all mounts
  /// of a root.
  public static func makePlaces(of plan: Plan) {
    for case .rootDirectory(let path) in plan.steps {
      guard let root = try? FileDescriptor.open(path, [.path, .directory]) else { return }
      // A volume of the job's may lie on a server that does not answer, and a task may have made a link to it: then the
      // child waits, and nobody else.
      let allocation = Files.parent(of: path)
      let places = RootPlaces(
        of: plan,
        mayLook: { source in
          Files.parent(of: source) == allocation || ChrootEntry.defaults.contains { $0.source == source }
        })
      places.make(in: root)
    }
  }
}
