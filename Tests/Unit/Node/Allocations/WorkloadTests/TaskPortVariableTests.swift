import Codec
import Model
import Testing

@testable import Workload

@Suite struct TaskPortVariableTests {
  @Test func eachTaskFindsThePortsOfTheOthersUnderTheirNames() throws {
    let resources: String = #""Resources": {"Networks": [{"DynamicPorts": [{"Label": "sql"}]}]}"#
    let json: String = """
      {"TaskGroup": "g",
       "Job": {"TaskGroups": [{"Name": "g", "Tasks": [
         {"Name": "web"}, {"Name": "old-db", \(resources)}, {"Name": "db", \(resources)}]}]},
       "AllocatedResources": {"Shared": {"Ports": [
         {"Label": "sql", "Value": 20001, "To": 5432, "HostIP": "10.0.0.1"},
         {"Label": "sql", "Value": 20002, "HostIP": "10.0.0.1"}]}}}
      """
    let plan = try AllocationPlan(try JSON.decode(Allocation.self, from: json))
    var input = plan.environmentInput(for: plan.group.tasks[0], region: "global", datacenter: "dc1")
    input.user = ["DB": "${NOMAD_IP_db_sql}:${NOMAD_PORT_db_sql}"]

    let variables: [String: String] = TaskEnvironment(input, node: [:]).variables
    #expect(variables["DB"] == "10.0.0.1:20001")
    #expect(variables["NOMAD_ADDR_old_db_sql"] == "10.0.0.1:20002")
    #expect(variables["NOMAD_ADDR_web_sql"] == nil)
  }
}
