import Codec
import Linux
import TestKit
import Testing

@testable import Volumes

/// The host's users reach no dynamic volume.
@Suite struct VolumeShelterTests {
  @Test(arguments: [nil, 0o711, 0o755] as [UInt32?], [false, true])
  func theDirectoryAboveAVolumeIsClosed(existing: UInt32?, isShared: Bool) throws {
    let folder = try TemporaryFolder()
    let directory: String = folder.path + "/volumes"
    if let existing {
      try Files.makeDirectories(directory + "/" + (isShared ? "other" : "\(Identifier(high: 3, low: 4))"))
      try FileDescriptor.open(directory, [.readOnly, .directory]).setPermissions(existing)
    }
    let path: String = try VolumeShelter(directory: directory).path(of: Identifier(high: 1, low: 2))
    #expect(try FileStatus.of(Files.parent(of: path)).permissions == 0o700)
    #expect(try FileStatus.of(directory).permissions == (isShared ? existing ?? 0o700 : 0o700))
    withExtendedLifetime(folder) {}
  }
}
