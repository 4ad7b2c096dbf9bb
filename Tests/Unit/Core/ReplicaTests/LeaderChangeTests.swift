import Codec
import Model
import Scheduler
import State
import Testing

@testable import Replica

/// What a new leader knows of what the one before has begun: all of it is in the state.
@Suite struct LeaderChangeTests {
  private func children(_ cluster: PlayedCluster) -> Int {
    cluster.reader.jobs.count { $0.1.spec.value.parentID == "report" }
  }

  @Test func aLaunchThatWasSkippedForOverlapIsNotMadeUpFor() {
    var cluster = PlayedCluster.even(nodes: 1)
    cluster.register(
      Job.small("report") { job in
        job.type = .batch
        var periodic = PeriodicConfig()
        periodic.specs = ["0 * * * *"]
        periodic.prohibitOverlap = true
        job.periodic = periodic
        job.taskGroups[0].tasks[0].env["CONDUCT"] = "lasts"
      })
    // From 22:13 on: launched at 23:00, still there at 00:00, done at 00:30.
    cluster.run(for: .minutes(140))
    #expect(children(cluster) == 1 && cluster.running("report/periodic-1700002800").isEmpty)
    cluster.changeLeader()
    #expect(children(cluster) == 1)
    cluster.run(for: .minutes(30))
    #expect(children(cluster) == 2, "at 01:00 it is its turn")
  }

  /// The server sends its heartbeats only between two steps.
  @Test(arguments: [false, true]) func aNewLeaderLooksAtManyJobsInManySteps(keepsData: Bool) {
    let batches = 4
    var disk = EphemeralDisk()
    disk.sticky = keepsData
    disk.sizeMB = 10
    var cluster = PlayedCluster.even(nodes: 2)
    for number in 0..<batches * Duties.jobsPerStep {
      cluster.register(Job.small("web-\(number)", cpu: 20) { $0.taskGroups[0].ephemeralDisk = disk })
    }
    cluster.run(for: .minutes(1))

    cluster.duties = Duties(configuration: cluster.configuration, random: RandomBits(seed: 1))
    cluster.duties.begin(cluster.state, now: cluster.now)
    var pauses = 0
    while case .proceed = cluster.duties.next(
      cluster.state, now: cluster.now, features: cluster.features, stopwatch: { 0 })
    {
      pauses += 1
    }
    let passes = keepsData ? 2 : 1
    #expect(pauses == passes * (batches - 1))

    cluster.register(Job.small("later", cpu: 20))
    #expect(cluster.running("later").count == 1)
    #expect(cluster.violations.isEmpty, "\(cluster.violations)")
  }

  @Test func aDrainGoesOn() {
    var cluster = PlayedCluster.even(nodes: 2)
    cluster.register(Job.small("web", count: 4))
    cluster.run(for: .minutes(2))
    let node = cluster.clients.keys.sorted()[0]
    var drain = NodeDrainUpdate()
    drain.node = node
    var strategy = DrainStrategy()
    strategy.deadline = .hours(1)
    strategy.forceDeadline = cluster.now + .hours(1)
    drain.strategy = strategy
    cluster.propose(.nodeDrainUpdate(drain))
    for _ in 0..<20 {
      cluster.changeLeader()
      cluster.run(for: .seconds(20))
    }
    #expect(cluster.reader.node(node)?.value.lastDrain?.status == .complete)
    #expect(cluster.running("web").count == 4 && cluster.running("web").allSatisfy { $0.nodeID != node })
    #expect(cluster.violations.isEmpty, "\(cluster.violations)")
  }

  @Test func whatWaitsForRoomGetsItFromTheNextLeader() {
    var cluster = PlayedCluster.even(nodes: 1, cpu: 1_000)
    cluster.register(Job.small("first", cpu: 1_000))
    cluster.register(Job.small("second", cpu: 1_000))
    cluster.run(for: .minutes(1))
    #expect(cluster.running("second").isEmpty)
    cluster.changeLeader()
    var stop = JobDeregistration()
    (stop.namespace, stop.jobID) = ("default", "first")
    stop.evaluations = [Evaluation(of: Job.small("first"), because: .jobDeregister, random: &cluster.random)]
    cluster.propose(.jobDeregistration(stop))
    cluster.changeLeader()
    cluster.run(for: .minutes(1))
    #expect(cluster.running("second").count == 1)
  }

  @Test func whoWaitsForRoomPreemptsAsSoonAsItMay() {
    var cluster = PlayedCluster.even(nodes: 1, cpu: 1_000)
    cluster.register(Job.small("low", cpu: 1_000) { $0.priority = 20 })
    cluster.register(Job.small("high", cpu: 1_000) { $0.priority = 80 })
    cluster.run(for: .minutes(1))
    #expect(cluster.running("high").isEmpty)
    var update = SchedulerConfigurationUpdate()
    update.configuration = cluster.reader.schedulerConfiguration
    update.configuration.preemptionConfig.serviceSchedulerEnabled = true
    cluster.propose(.schedulerConfiguration(update))
    cluster.run(for: .minutes(1))
    #expect(cluster.running("high").count == 1 && cluster.running("low").isEmpty)
  }
}
