import Model
import Testing

@testable import Server

/// What servers add to jobs that use Consul.
@Suite struct ConsulRequirementsTests {
  @Test func identitiesAndConstraintsAreAddedOnce() {
    var (service, block, identity) = (Service(), Consul(), WorkloadIdentity())
    (service.name, service.provider, block.cluster, identity.audience) = ("web", "consul", "east", ["consul.io"])
    var job = makeJob("web") { job in
      job.taskGroups[0].services = [service]
      job.taskGroups[0].consul = block
    }
    let identities = ["east": ConsulIdentities(service: identity, task: identity)]
    job.addConsulRequirements(identities)
    let group = job.taskGroups[0]
    #expect(group.services[0].identity?.name == "consul-service_web-")
    #expect(group.tasks[0].identities?.map(\.name) == ["consul_east"])
    #expect(group.constraints.map(\.lTarget).contains("${attr.consul.east.configured}"))
    job.addConsulRequirements(identities)
    #expect(job.taskGroups[0] == group)
  }

  @Test func theNameInAnIdentityHasTheJobsVariablesAndNotTheNodes() {
    let job = makeJob("web") { $0.meta = ["stage": "${JOB}"] }
    var service = Service()
    service.name = "${NOMAD_JOB_NAME}-${NOMAD_META_stage}-${meta.rack}-${"
    #expect(job.claimedName(of: service, in: job.taskGroups[0], nil) == "web-${JOB}-${meta.rack}-${")
  }

  @Test func aJobWithoutConsulStaysAsItIs() {
    let plain = makeJob("web")
    var job = plain
    job.addConsulRequirements(["default": ConsulIdentities(service: WorkloadIdentity(), task: WorkloadIdentity())])
    #expect(job == plain)
  }
}
