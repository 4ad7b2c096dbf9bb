import Codec
import Glibc
import Linux
import Server
import TestKit
import Testing

@testable import Agent

@Suite struct VariableKeyTests {
  private func withFolder(_ body: (String) throws -> Void) throws {
    let folder = try TemporaryFolder()
    try body(folder.path)
  }

  @Test func aServersOwnKeysAreKeptForItAlone() throws {
    try withFolder { folder in
      let file = VariableKey.file(in: folder)
      #expect(try file.load() == VariableKeyRing())
      let (old, new) = (try file.make(), try file.make())
      #expect(old != new && old.bytes.count == 32)
      try file.save(VariableKeyRing([old]))
      let status = try FileDescriptor.open(folder + "/variables.key").status()
      #expect(status.permissions & 0o777 == 0o600)
      let sealed = try file.cipher(try file.load().keys).seal(Array("secret".utf8), Array("a".utf8))
      var ring = VariableKeyRing([new, old], activeSince: 1_784_809_328_000_000_000)
      ring.activations = [KeyTime(key: try file.identify(old), time: .max)]
      ring.creations = [KeyTime(key: try file.identify(old), time: 1), KeyTime(key: try file.identify(new), time: 2)]
      try file.save(ring)
      #expect(try file.load() == ring)
      #expect(try file.identify(old) == file.identify(Blob(old.bytes)))
      #expect(try file.identify(old) != file.identify(new))
      let both = file.cipher([new, old])
      #expect(try both.open(sealed, Array("a".utf8)) == Array("secret".utf8), "any of the keys decrypts")
      #expect(try both.open(sealed, Array("b".utf8)) == nil, "bytes of one variable are no other's")
      #expect(try file.cipher([new]).open(sealed, Array("a".utf8)) == nil)
      #expect(try file.cipher([old]).open(both.seal([1], []), []) == nil, "the first key encrypts")
    }
  }

  @Test func aKeyFileIsPrivateAndHasTheRightLength() throws {
    try withFolder { folder in
      func write(_ text: String, _ permissions: UInt32) throws -> String {
        try Files.replace(folder + "/key", with: Array(text.utf8), permissions: permissions)
        return folder + "/key"
      }
      func refusal(_ path: String) -> String {
        do throws(ConfigurationError) {
          _ = try VariableKey.keys(named: path)
          return ""
        } catch {
          return error.description
        }
      }
      let good = Blob([UInt8](repeating: 7, count: 32)).base64
      let cases = [
        (good + "\n", UInt32(0o600), ""), (good, 0o644, "chmod 600"), (Blob([1, 2]).base64, 0o600, "32 bytes"),
        (good + "\n" + good + "\n", 0o600, ""), ("\n", 0o600, "32 bytes"),
      ]
      for (text, permissions, part) in cases {
        let path = try write(text, permissions)
        let found = refusal(path)
        #expect(part.isEmpty ? found.isEmpty : found.contains(part), "\(found)")
      }
      #expect(refusal(folder + "/none").contains("none"))
    }
  }
}
