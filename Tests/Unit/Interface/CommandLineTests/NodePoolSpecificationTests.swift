import Codec
import Model
import Testing

@testable import CommandLine

@Suite struct NodePoolSpecificationTests {
  @Test(arguments: [
    ("pool.nomad.hcl", NodePoolSpecification.exampleHCL), ("pool.nomad.json", NodePoolSpecification.exampleJSON),
  ])
  func theExamplesAreSpecifications(_ name: String, _ text: String) throws {
    let pool = try NodePoolSpecification.parse(Array(text.utf8), name: name, format: nil)
    #expect(
      pool.name == "example" && pool.description == "An example of a node pool" && pool.meta == ["owner": "someone"])
    #expect(pool.schedulerConfiguration?.schedulerAlgorithm == "spread")
    #expect(pool.schedulerConfiguration?.memoryOversubscriptionEnabled == false)
  }

  @Test(arguments: [
    "", "node_pool \"a\" {}\nnode_pool \"b\" {}", "node_pool {}",
    "node_pool \"a\" {\n  scheduler_config {\n    algorithm = 1\n  }\n}",
  ]) func mistakesAreShownAtTheirPlace(_ text: String) throws {
    let error = #expect(throws: CommandFailure.self) {
      try NodePoolSpecification.parse(Array(text.utf8), name: "p.hcl", format: nil)
    }
    #expect(error.map { "\($0)".contains("p.hcl") } == true)
  }
}
