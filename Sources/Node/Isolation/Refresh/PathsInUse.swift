import Linux

/// The files and directories that a task's processes keep in use, by their paths in the task.
struct PathsInUse {
  /// A task with very many processes or descriptors must not hold up the others.
  private static let timeLimit: Duration = .seconds(2)

  /// With all their parent directories, which are in use too.
  private(set) var all: Set<String> = []

  /// Reads mapped files, open files and working directories. A process that ends meanwhile is left out.
  init(by processes: [Int32]) {
    let deadline: Int64 = Clock.monotonicNanoseconds + Int64(Self.timeLimit.nanoseconds)
    var hasTime: Bool { Clock.monotonicNanoseconds < deadline }

    // Programs and libraries first: they matter most.
    for pid in processes where hasTime {
      let maps: [UInt8] = (try? Files.read("/proc/\(pid)/maps")) ?? []
      for line in maps.split(separator: UInt8(ascii: "\n")) {
        insert(String(decoding: line.drop { $0 != UInt8(ascii: "/") }, as: UTF8.self))
      }
    }

    for pid in processes where hasTime {
      let descriptors = (try? FileDescriptor.open("/proc/\(pid)/fd", [.readOnly, .directory]).entries()) ?? []
      for link in ["cwd"] + descriptors.map({ "fd/\($0.name)" }) where hasTime {
        if let path = try? Files.readLink("/proc/\(pid)/\(link)") { insert(path) }
      }
    }
  }

  /// Ignores what is no path, such as `socket:[7]`.
  mutating func insert(_ path: String) {
    var path: String = path
    while path.isAbsolutePath, all.insert(path).inserted { path = Files.parent(of: path) }
  }
}
