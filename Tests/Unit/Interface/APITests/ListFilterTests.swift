import Codec
import Model
import State
import Testing

@testable import API

@Suite(.timeLimit(.minutes(10))) struct ListFilterTests {
  @Test func aFilterSeesTheSameInTheStubAsInTheWholeAllocation() async throws {
    try await SecuredAPI.with { api in
      let stored = try api.allocation
      func shown(byFilter text: String) throws -> JSONValue {
        try JSON.decode(JSONValue.self, from: JSON.encode(try ListFilter(text).allocationRecord(stored)))
      }

      let stub = try shown(byFilter: "Name == a")
      let whole = try shown(byFilter: "Name == a or AllocatedResources is nil")
      let withJob = try shown(byFilter: "Name == a or Job.Priority == 1")
      #expect(withJob["Job"] == whole["Job"] && withJob["Name"] == whole["Name"])
      #expect(try shown(byFilter: "Job.Priority == 1")["Job"] == whole["Job"])
      #expect(stub["Job"] == nil && whole["Job"]?["ID"] == stub["JobID"])
      for field in FilteredAllocation.fieldsOfStub {
        #expect(stub[field] != nil && stub[field] == whole[field], "\(field)")
      }
    }
  }
}
