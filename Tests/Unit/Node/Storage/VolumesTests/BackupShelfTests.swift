import Codec
import Linux
import Model
import TestKit
import Testing

@testable import Volumes

@Suite struct BackupShelfTests {
  @Test func aWorkingCopyIsRestoredOnlyWhileItEqualsTheBackup() throws {
    let folder = try TemporaryFolder()
    defer { withExtendedLifetime(folder) {} }
    let shelf = BackupShelf(volumes: folder.path)
    let volume = Identifier(high: 1, low: 1)
    let target = folder.path + "/restored"
    try Files.makeDirectories(target)

    func backUp(_ number: UInt64) throws -> VolumeBackup {
      var manifest = BackupManifest()
      manifest.backup.id = Identifier(high: 2, low: number)
      manifest.backup.volumeID = volume
      try Files.replace(try shelf.incomingPath(of: volume) + "/rows", with: Array("\(number)".utf8))
      try shelf.addIncoming(as: manifest)
      return manifest.backup
    }

    // A later backup has begun, and may have patched the copy.
    let first = try backUp(1)
    #expect(try Files.readText(try shelf.incomingPath(of: volume) + "/rows") == "1")
    #expect(try !shelf.moveSpare(of: first, to: target))

    let second = try backUp(2)
    #expect(try !shelf.moveSpare(of: first, to: target))
    #expect(try shelf.moveSpare(of: second, to: target))
    #expect(try Files.readText(target + "/rows") == "2")

    // The volume's tasks cannot change the backup.
    #expect(try shelf.has(second) && FileStatus.of(target + "/rows").links == 1)
  }
}
