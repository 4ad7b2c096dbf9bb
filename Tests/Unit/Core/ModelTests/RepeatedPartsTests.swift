import Model
import Testing

struct RepeatedPartsTests {
  private func problem(_ change: (inout Job) -> Void) -> String {
    var job = JobDiffTests.job()
    change(&job)
    return job.oversizedPart() ?? "none"
  }

  private func text(_ count: Int) -> String { String(repeating: "x", count: count) }

  @Test func namesHaveALimit() {
    #expect(problem { ($0.id, $0.name, $0.taskGroups[0].name) = (text(1024), text(1024), text(1024)) } == "none")
    #expect(problem { $0.id = text(1025) }.contains("id is longer"))
    #expect(problem { $0.name = text(1025) }.contains("name is longer"))
    #expect(problem { $0.taskGroups[0].name = text(1025) }.contains("group's name"))
  }

  @Test func whatEveryAllocationCopiesHasALimit() {
    var (network, port) = (NetworkResource(), Port())
    port.label = "media"
    network.dynamicPorts = Array(repeating: port, count: 5000)
    #expect(problem { $0.taskGroups[0].networks = [network] } == "none")
    network.dynamicPorts[0].label = text(1025)
    #expect(problem { $0.taskGroups[0].networks = [network] }.contains("port's label"))
    network.dynamicPorts = []
    network.dns = DNSConfig()
    network.dns?.searches = Array(repeating: text(100), count: 400)
    #expect(problem { $0.taskGroups[0].networks = [network] }.contains("32 KiB"))
  }

  @Test func whatGroupsAndServicesRepeatHasALimit() {
    var job = JobDiffTests.job()
    job.datacenters = [text(1 << 20)]
    #expect(job.oversizedPart() == nil)
    job.taskGroups = Array(repeating: job.taskGroups[0], count: 40)
    #expect(job.oversizedPart()?.contains("32 MiB") == true)

    var service = Service()
    service.name = String(repeating: "${JOB}", count: 40_000)
    #expect(problem { ($0.name, $0.taskGroups[0].services) = (text(1000), [service]) }.contains("32 MiB"))
  }

  @Test func aClaimedNameStaysShort() {
    var (job, service) = (JobDiffTests.job(), Service())
    job.meta = ["long": text(1000)]
    service.name = String(repeating: "${NOMAD_META_long}", count: 100)
    #expect(job.claimedName(of: service, in: job.taskGroups[0], nil).utf8.count < 6000)
  }
}
