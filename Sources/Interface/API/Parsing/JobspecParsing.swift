internal import Codec
internal import HCL
internal import Jobspec
internal import Model

/// The work of `/v1/jobs/parse`. Functions that reach files are off, since the text comes from the network.
enum JobspecParsing {
  /// The job as JSON.
  /// - Parameter requestBody: a `JobsParseRequest` as JSON.
  static func job(from requestBody: [UInt8], isPretty: Bool) throws(APIError) -> [UInt8] {
    let body: JobsParseRequest = try APIError.wrapping("the body can't be read") {
      try JSON.decode(JobsParseRequest.self, from: requestBody, limits: .request)
    }
    guard !body.jobHCL.isEmpty else { throw .badRequest("Job spec is empty") }
    if body.hclv1 { throw .badRequest("HCL version 1 is not read any more: write the jobspec in HCL2") }
    let host = FunctionHost(
      now: { Int64(wallClock().nanoseconds) }, random: { count in (0..<count).map { _ in UInt8.random(in: 0...255) } })
    var parser = JobspecParser(host: host)
    if !body.variables.isEmpty { parser.variables.files = [SourceFile(name: "variables", text: body.variables)] }
    parser.variables.flags = body.variableFlags.sorted { $0.key < $1.key }.map { (name: $0.key, value: $0.value) }
    var document: JobDocument
    do throws(JobspecError) {
      document = try parser.parseDocument(SourceFile(name: "input.hcl", text: body.jobHCL))
    } catch {
      throw .badRequest("error(s) in the jobspec:\n\(error)")
    }
    if body.canonicalize { document.job.canonicalize() }
    return try APIError.wrapping("the job can't be written as JSON") {
      JSON.encode(try document.json(), pretty: isPretty)
    }
  }
}
