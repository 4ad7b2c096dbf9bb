import Model
import Testing

@testable import CommandLine

@Suite struct VolumeFileTests {
  private func parse(_ text: String) throws -> CSIVolume {
    let file = VolumeFile(Array(text.utf8), name: "volume")
    try #require(try file.type == .csi)
    return try CSIVolumeSpecification.parse(file)
  }

  @Test func bothExamplesAreTheSameValidVolume() throws {
    let volume = try parse(CSIVolumeSpecification.exampleHCL)
    #expect(try parse(CSIVolumeSpecification.exampleJSON) == volume)
    #expect(volume.problems(isCreation: true) == [] && volume.requestedCapacityMin == 10 << 30)
  }

  @Test func topologiesAndMapsInEitherSyntax() throws {
    let volume = try parse(
      """
      type = "csi"
      id = "v"
      plugin_id = "p"
      capacity_min = 1000
      parameters = { replicas = 2 }
      context { "a.b/c" = "d" }
      topology_request {
        required {
          topology { segments { rack = "R1" } }
          topology { segments { rack = "R2", zone = "a" } }
        }
      }
      """)
    #expect(volume.requestedTopologies?.required.map(\.segments) == [["rack": "R1"], ["rack": "R2", "zone": "a"]])
    #expect(volume.parameters == ["replicas": "2"] && volume.context == ["a.b/c": "d"])
    #expect(volume.requestedCapacityMin == 1000)
  }

  @Test(arguments: ["capacity = \"1G\"", "capacity_min = \"much\"", "capability { access_mode = \"x\" }"])
  func mistakesAreRefused(line: String) {
    #expect(throws: CommandFailure.self) { try parse("type = \"csi\"\nid = \"v\"\nplugin_id = \"p\"\n\(line)\n") }
  }
}
