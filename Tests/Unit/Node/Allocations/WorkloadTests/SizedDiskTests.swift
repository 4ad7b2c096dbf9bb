import Glibc
import Linux
import Model
import TestKit
import Testing

@testable import Workload

/// The file system that enforces an `ephemeral_disk`.
@Suite(.enabled(if: geteuid() == 0 && SizedDisk.problem == nil, "needs root, loop devices and mkfs.ext4"))
struct SizedDiskTests {
  private static let small = DiskGeometry(limitBytes: 10 << 20, allowanceBytes: 4 << 20)

  /// - Parameter body: gets a function that makes a directory with a disk of that geometry, or with none.
  private func withDirectories(_ body: ((DiskGeometry?) throws -> AllocationDirectory) throws -> Void) throws {
    let folder = try TemporaryFolder()
    var made: [AllocationDirectory] = []
    defer { withExtendedLifetime(folder) { for directory in made { try? directory.remove() } } }
    try body { geometry in
      let directory = AllocationDirectory("\(folder.path)/\(made.count)", geometry: geometry)
      made.append(directory)
      try directory.ensure()
      try directory.ensure(task: "t", owner: (0, 0))
      return directory
    }
  }

  /// What a task may still write, in MiB.
  private func available(_ directory: AllocationDirectory) throws -> UInt64 {
    try FileDescriptor.open(directory.path, .directory).fileSystem().availableBytes >> 20
  }

  private func devices(of directory: AllocationDirectory) throws -> [String] {
    try FileDescriptor.open("/sys/block", .directory).entries().map(\.name).filter {
      (try? Files.readText("/sys/block/\($0)/loop/backing_file"))?.hasPrefix(directory.path + "/") == true
    }
  }

  @Test(arguments: [1, 10, 300] as [UInt64]) func theLimitIsExact(megabytes: UInt64) throws {
    try withDirectories { make in
      let directory = try make(DiskGeometry(limitBytes: megabytes << 20, allowanceBytes: megabytes << 19))
      #expect(try available(directory) == megabytes)
      #expect(try FileStatus.of(directory.path).permissions == 0o700)
      // The whole allowance is there too.
      try directory.disk.exempt(bytes: megabytes << 19)
      #expect(try available(directory) == megabytes * 3 / 2)
    }
  }

  @Test func aLaterDiskOfTheSameSizeIsSoundAndHasNothingOfTheFirst() throws {
    try withDirectories { make in
      let geometry: DiskGeometry = .init(limitBytes: 200 << 20)
      let first: AllocationDirectory = try make(geometry)
      try Files.replace(first.path + "/t/local/x", with: [7])
      try FileDescriptor.open(first.path, .directory).synchronizeFileSystem()
      try #require(BlankImage.find(geometry) != nil)

      let second: AllocationDirectory = try make(geometry)
      #expect(try available(second) == 200)
      #expect(!Files.exists(second.path + "/t/local/x"))

      let image: String = Files.parent(of: first.path) + "/image"
      try DiskImage.create(at: image, geometry)
      let check: SpawnRequest = .init(path: "/sbin/e2fsck", arguments: ["e2fsck", "-fn", image], environment: [])
      #expect(try check.run(timeout: .seconds(300)).status.exitCode == 0)
    }
  }

  @Test func exemptBytesAreTakenBackWhenTheyGo() throws {
    try withDirectories { make in
      let directory = try make(Self.small)
      for megabytes: UInt64 in [3, 1, 4, 0] {
        try directory.disk.exempt(bytes: megabytes << 20)
        #expect(try available(directory) == 10 + megabytes)
      }
    }
  }

  @Test func theDiskComesBackAfterARebootAndOnItsOwnDevice() throws {
    try withDirectories { make in
      let directory = try make(Self.small)
      try Files.replace(directory.path + "/t/local/x", with: [7])
      for isStillInUse in [true, false] {
        let holder = isStillInUse ? OpenFile(try FileDescriptor.open(directory.path + "/t/local/x")) : nil
        try MountTree.detach(directory.path)
        #expect(try AllocationDirectory.names(in: Files.parent(of: directory.path)) == ["0"])

        // The node may no longer enforce the size.
        try AllocationDirectory(directory.path).ensure()
        #expect(try Files.read(directory.path + "/t/local/x") == [7])
        #expect(try devices(of: directory).count == 1)
        withExtendedLifetime(holder) {}
      }
      try directory.remove()
      #expect(try !Files.exists(directory.path) && !Proc.mounts().contains { $0.target == directory.path })
    }
  }

  @Test func anAllocationThatBeganWithoutADiskKeepsItsFiles() throws {
    try withDirectories { make in
      let path = try make(nil).path
      try Files.replace(path + "/t/local/x", with: [7])
      let enforced = AllocationDirectory(path, geometry: Self.small)
      try enforced.ensure()
      #expect(try !enforced.disk.exists && Files.read(path + "/t/local/x") == [7])
    }
  }

  @Test func aDiskThatDoesNotFitTakesNothing() throws {
    try withDirectories { make in
      let error = #expect(throws: SystemError.self) { try make(DiskGeometry(limitBytes: .max)) }
      #expect(error?.errno == .noSpace && "\(error!)".contains("ask for less"))
    }
  }

  @Test func anEndedAllocationKeepsOnlyWhatItUses() throws {
    try withDirectories { make in
      let directory = try make(DiskGeometry(limitBytes: 100 << 20))
      try Files.replace(directory.path + "/t/local/x", with: [UInt8](repeating: 7, count: 1 << 20))
      // A copy of the mount above does not have the disk on it.
      let beneath = try DetachedMount.clone(path: Files.parent(of: directory.path), recursive: false)
      func takenMB() throws -> UInt64 { try beneath.descriptor.status(of: "0/.layers/.disk").blocks >> 11 }

      #expect(try takenMB() > 100)
      try directory.disk.shrink()
      #expect(try takenMB() < 20)
      #expect(try Files.read(directory.path + "/t/local/x").count == 1 << 20)
    }
  }

  @Test func aStandbyTakesItsSpaceOnlyWhenItBegins() throws {
    let folder = try TemporaryFolder()
    let directory = AllocationDirectory(folder.path + "/0", geometry: DiskGeometry(limitBytes: 100 << 20))
    defer { withExtendedLifetime(folder) { try? directory.remove() } }
    let beneath = try DetachedMount.clone(path: folder.path, recursive: false)
    func takenMB() throws -> UInt64 { try beneath.descriptor.status(of: "0/.layers/.disk").blocks >> 11 }

    try directory.ensure(isStandby: true)
    try Files.replace(directory.path + "/alloc/data/x", with: [7])
    #expect(try takenMB() < 20 && available(directory) == 100)

    try directory.ensure()
    #expect(try takenMB() > 100 && Files.read(directory.path + "/alloc/data/x") == [7])
  }

  @Test func stickyDataCrossesFileSystemsWholeOrNotAtAll() throws {
    try withDirectories { make in
      var last = try make(nil)
      try Files.replace(last.path + "/t/local/x", with: [7], permissions: 0o640)
      try #require(link(last.path + "/t/local/x", last.path + "/t/local/y") == 0)
      try FileDescriptor.open(last.path + "/alloc/data/hole", [.writeOnly, .create]).truncate(to: 1 << 30)
      for geometry in [Self.small, Self.small, nil] {
        let next = try make(geometry)
        try next.takeData(from: last, tasks: ["t", "new"])
        let file = try FileStatus.of(next.path + "/t/local/y")
        #expect(file.links == 2 && file.permissions == 0o640 && file.size == 1)
        #expect(try FileStatus.of(next.path + "/alloc/data/hole").size == 1 << 30)
        last = next
      }

      try Files.replace(last.path + "/t/local/large", with: [UInt8](repeating: 7, count: 20 << 20))
      let tooSmall = try make(Self.small)
      #expect(throws: SystemError.self) { try tooSmall.takeData(from: last, tasks: ["t"]) }
      #expect(!Files.exists(tooSmall.path + "/alloc/data/hole") && Files.exists(last.path + "/t/local/large"))
    }
  }
}
