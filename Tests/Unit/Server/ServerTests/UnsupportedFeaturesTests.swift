import Codec
import HCL
import Jobspec
import Model
import State
import Testing

@testable import Server

/// What this version keeps and does not run: one job for each, refused by the name of the block.
@Suite(.timeLimit(.minutes(10))) struct UnsupportedFeaturesTests {
  struct Case: Sendable, CustomTestStringConvertible {
    /// What the refusal must name.
    let name: String
    var job = ""
    var group = ""
    var task = ""
    var testDescription: String { name }

    var text: String {
      """
      job "refused" {
        datacenters = ["dc1"]
        \(job)
        group "web" {
          \(group)
          task "main" {
            driver = "exec"
            config { command = "/bin/true" }
            \(task)
          }
        }
      }
      """
    }
  }

  static let cases: [Case] = [
    Case(name: "kind", group: "service {\n name = \"web\"\n kind = \"api-gateway\"\n }"),
    Case(
      name: "run connect:",
      task: "template {\n data = \"{{ range connect `web` }}{{ .Port }}{{ end }}\"\n destination = \"local/x\"\n}"),
    Case(
      name: "run caLeaf:",
      task: """
        template {
          data = "<<- with $v := caLeaf \\"a\\" >><< end >>"
          destination = "local/x"
          left_delimiter = "<<"
          right_delimiter = ">>"
        }
        """),
    mesh("transparent_proxy", "sidecar_service {\n proxy {\n transparent_proxy {}\n }\n }"),
    mesh("envoy_tracing_json", "sidecar_service {\n proxy {\n config { envoy_tracing_json = \"{}\" }\n }\n }"),
    mesh("destination_peer", "sidecar_service {\n proxy {\n upstreams { destination_peer = \"a\" }\n }\n }"),
    mesh("mesh_gateway", "sidecar_service {\n proxy {\n upstreams {\n mesh_gateway { mode = \"local\" }\n }\n }\n }"),
    mesh("gateway > mesh", "gateway {\n mesh {}\n }"),
    mesh("protocol \"http\" (L7 routing)", "gateway {\n ingress {\n listener { protocol = \"http\" }\n }\n }"),
  ]

  private static func mesh(_ name: String, _ block: String) -> Case {
    Case(name: name, group: "service {\n name = \"web\"\n connect {\n \(block)\n }\n }")
  }

  @Test(arguments: cases) func aJobThatDependsOnItIsRefusedByName(_ refused: Case) async throws {
    let parser = JobspecParser(host: FunctionHost(now: { 0 }, random: { [UInt8](repeating: 0, count: $0) }))
    let job = try parser.parse(SourceFile(name: "refused.hcl", text: refused.text))
    let server = try await TestServer()
    let error = await #expect(throws: ServerError.self) { try await server.run(job) }
    #expect(error?.kind == .invalid)
    let sentence = error?.message.split(separator: "\n").first {
      $0.contains("this version does not") && $0.contains(refused.name)
    }
    #expect(sentence != nil, "\(error?.message ?? "")")
    #expect(server.reader.jobs.count == 0)
    var validate = JobValidateRequest()
    validate.job = job
    #expect(server.server.admission.validate(validate, namespace: "default").error.contains(refused.name))
    try await server.remove()
  }

  @Test func aPlainJobIsNotRefused() {
    #expect(UnsupportedFeatures.sentences(for: makeJob("web")) == [])
  }
}
