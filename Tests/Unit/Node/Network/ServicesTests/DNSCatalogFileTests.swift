import Linux
import Log
import Model
import TestKit
import Testing

@testable import Services

@Suite struct DNSCatalogFileTests {
  private struct Silence: LogSink {
    func write(line: String) {}
  }

  private let folder: TemporaryFolder
  private var path: String { folder.path + "/dns-catalog" }

  init() throws { folder = try TemporaryFolder() }

  private func file() -> DNSCatalogFile {
    DNSCatalogFile(directory: folder.path, log: Logger(module: "dns", level: .error, sink: Silence()))
  }

  private func parts(_ ports: [String: Int]) -> DNSCatalogFile.Parts {
    var parts = DNSCatalogFile.Parts()
    for (name, port) in ports {
      var instance = CatalogInstance()
      (instance.service.name, instance.service.port, instance.service.meta) = (name, port, ["key": "private"])
      parts[CatalogTopic(.service, name), default: CatalogRecords()].instances = [instance]
    }
    return parts
  }

  private func ports(in file: DNSCatalogFile) -> [String: Int]? {
    let parts = file.load()
    return parts.isEmpty ? nil : parts.reduce(into: [:]) { $0[$1.key.name] = $1.value.instances.first?.service.port }
  }

  @Test func aChangeCostsItsOwnSizeAndTheFileStaysSmall() throws {
    var wanted = Dictionary(uniqueKeysWithValues: (0..<20).map { ("s\($0)", 1) })
    let writer = file()
    #expect(ports(in: writer) == nil)
    let whole = try #require(writer.save(parts(wanted)))
    #expect(writer.save(parts(wanted)) == 0)
    (wanted["s0"], wanted["s1"]) = (nil, 2)
    #expect(try #require(writer.save(parts(wanted))) < whole / 5)
    #expect(ports(in: file()) == wanted)
    #expect(try !Files.readText(path).contains("private"))
    for port in 0..<200 {
      wanted = wanted.mapValues { _ in port }
      writer.save(parts(wanted))
    }
    #expect(try FileStatus.of(path).size < 70_000)
    #expect(ports(in: file()) == wanted)
  }

  @Test func anInstanceKeepsItsNamespace() {
    let topic = CatalogTopic(.service, "web")
    var saved = parts(["web": 1])
    saved[topic]?.instances[0].namespace = "shop"
    file().save(saved)

    #expect(file().load()[topic]?.instances.map(\.namespace) == ["shop"])
  }

  @Test func damageLosesOnlyWhatFollowsIt() throws {
    let writer = file()
    let first = try #require(writer.save(parts(["web": 1])))
    writer.save(parts(["web": 2]))
    let bytes = try Files.read(path)
    for place in bytes.indices {
      var changed = bytes
      changed[place] ^= 0x80
      for damaged in [changed, Array(bytes.prefix(place))] {
        try FileDescriptor.open(path, [.writeOnly, .truncate]).writeAll(damaged)
        #expect(ports(in: file()) == (place < first ? nil : ["web": 1]))
      }
    }
    let next = file()
    _ = next.load()
    next.save(parts(["web": 3]))
    #expect(ports(in: file()) == ["web": 3])
  }
}
