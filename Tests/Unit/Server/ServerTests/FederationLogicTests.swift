import Codec
import Model
import State
import TestKit
import Testing

@testable import Server

@Suite struct FederationLogicTests {
  private let names = ["north", "south", "east", "west"]

  private func multiregion(_ maxParallel: Int, _ onFailure: String) -> Multiregion {
    var (block, strategy) = (Multiregion(), MultiregionStrategy())
    (strategy.maxParallel, strategy.onFailure) = (maxParallel, onFailure)
    block.strategy = strategy
    block.regions = names.map { name in
      var region = MultiregionRegion()
      region.name = name
      return region
    }
    return block
  }

  /// Regions decide in a random order, and each sees only some of the others.
  @Test(arguments: [0, 1, 2], ["", "fail_all", "fail_local", "no failure"])
  func rolloutsKeepToTheirStrategy(maxParallel: Int, onFailure: String) {
    let block = multiregion(maxParallel, onFailure)
    for seed: UInt64 in 0..<20 {
      var random = SeededGenerator(seed: seed)
      var statuses = Dictionary(uniqueKeysWithValues: names.map { ($0, DeploymentStatus.pending) })
      for _ in 0..<300 {
        let name = names[Int.random(in: 0..<4, using: &random)]
        guard let status = statuses[name], status != .failed, status != .successful else { continue }
        var seen: [String: RolloutStep.Progress] = [:]
        for other in names where Int.random(in: 0..<4, using: &random) > 0 {
          seen[other] = statuses[other].map { .deployment($0) }
        }
        switch RolloutStep(for: .none, in: name, status: status, of: block, progress: seen) {
        case .start: statuses[name] = .running
        case .succeed: statuses[name] = .successful
        case .fail: statuses[name] = .failed
        case .wait where status == .running:
          statuses[name] = name == "east" && onFailure != "no failure" ? .failed : .blocked
        case .wait: break
        }
        #expect(maxParallel == 0 || statuses.values.count { $0 == .running } <= maxParallel)
      }
      let expected: [String: [DeploymentStatus]] = [
        "": [.blocked, .blocked, .failed, .failed], "fail_all": [.failed, .failed, .failed, .failed],
        "fail_local": [.blocked, .blocked, .failed, .blocked], "no failure": Array(repeating: .successful, count: 4),
      ]
      #expect(names.compactMap { statuses[$0] } == expected[onFailure], "seed \(seed)")
    }
  }

  @Test func nothingStartsBeforeEveryRegionHasTheVersion() {
    let seen: [String: RolloutStep.Progress] = [
      "south": .deployment(.pending), "east": .absent, "west": .deployment(.pending),
    ]
    #expect(
      RolloutStep(for: .none, in: "north", status: .pending, of: multiregion(0, ""), progress: seen)
        == .wait(#"Deployment is pending, waiting for region "east", which has not registered this version"#))
  }

  // MARK: Replication

  private func apply(_ entry: LogEntry, to state: inout State) throws {
    _ = try state.apply(entry, index: state.reader.index + 1, time: Timestamp(nanoseconds: 1)).get()
  }

  private func setPolicy(_ name: String, _ rules: String, in state: inout State) throws {
    var (change, policy) = (ACLChange(), ACLPolicy())
    (policy.name, policy.rules) = (name, rules)
    change.policy = policy
    try apply(.aclChange(change), to: &state)
  }

  /// Replicates until nothing is left to do, and returns the number of entries that it took.
  private func replicate(_ source: State, into copy: inout State, each: (State) -> Void = { _ in }) throws -> Int {
    for round in 0..<100 {
      let own = ReplicaContents(copy.reader, includingACLs: true)
      let sent = Binary.encode(ReplicaContents(source.reader, includingACLs: true).answer(to: own.digests))
      let answer = try Binary.decode(ReplicationAnswer.self, from: sent)
      guard let change = own.change(after: answer, previous: nil, in: copy.reader) else { return round }
      try apply(.replication(change), to: &copy)
      each(copy)
    }
    return .max
  }

  @Test func aLargeChangeComesInBatchesAndNothingIsMissingInBetween() throws {
    var (source, copy) = (State(), State())
    try setPolicy("own", "", in: &copy)
    for number in 0..<8 { try setPolicy("p\(number)", "old", in: &source) }
    #expect(try replicate(source, into: &copy) == 1 && copy.reader.aclPolicy("own") == nil)
    let created = copy.reader.aclPolicy("p7")?.value.createIndex
    let rules = String(repeating: "#", count: ReplicaContents.batchBytes / 2)
    for number in 0..<8 { try setPolicy("p\(number)", rules, in: &source) }
    let entries = try replicate(source, into: &copy) { #expect($0.reader.aclPolicies.count == 8) }
    #expect(entries == 4)
    #expect(
      copy.reader.aclPolicies.allSatisfy { $0.value.value.rules == rules && $0.value.value.createIndex == created })
  }

  @Test func aQuotaStaysAsLongAsItsNamespace() throws {
    var quota = QuotaChange()
    quota.quota.name = "small"
    var upsert = NamespaceUpsert()
    upsert.namespaces = [Namespace()]
    upsert.namespaces[0].name = "shop"
    upsert.namespaces[0].quota = "small"
    var registration = JobRegistration()
    registration.job.id = "web"
    registration.job.namespace = "shop"
    var copy = State()
    try apply(.quotaChange(quota), to: &copy)
    try apply(.namespaceUpsert(upsert), to: &copy)
    try apply(.jobRegistration(registration), to: &copy)

    #expect(try replicate(State(), into: &copy) == 0)
    #expect(copy.reader.quotas.count == 1)

    var purge = JobDeregistration()
    purge.namespace = "shop"
    purge.jobID = "web"
    purge.purge = true
    try apply(.jobDeregistration(purge), to: &copy)

    #expect(try replicate(State(), into: &copy) == 2)
    #expect(copy.reader.quotas.isEmpty)
  }

  @Test func onlyADeletionRemovesANamespaceWithStoppedJobs() throws {
    var upsert = NamespaceUpsert()
    upsert.namespaces = [Namespace()]
    upsert.namespaces[0].name = "shop"
    var registration = JobRegistration()
    registration.job.id = "web"
    registration.job.namespace = "shop"
    var stop = JobDeregistration()
    stop.namespace = "shop"
    stop.jobID = "web"
    var copy = State()
    try apply(.namespaceUpsert(upsert), to: &copy)
    try apply(.jobRegistration(registration), to: &copy)
    try apply(.jobDeregistration(stop), to: &copy)
    try #require(copy.reader.obstacle(toDeletingNamespace: "shop") == nil)

    let own = ReplicaContents(copy.reader, includingACLs: true)
    func answer(of source: State, index: UInt64, restoredAt: UInt64 = 0) -> ReplicationAnswer {
      var answer = ReplicaContents(source.reader, includingACLs: true).answer(to: own.digests)
      answer.index = index
      answer.restoredAt = restoredAt
      return answer
    }
    func removes(_ answer: ReplicationAnswer, after previous: ReplicationAnswer?) -> Bool {
      own.change(after: answer, previous: previous, in: copy.reader)?.removals.namespaces.map(\.name) == ["shop"]
    }

    let present = answer(of: copy, index: 10)
    let absent = answer(of: State(), index: 11)
    #expect(removes(absent, after: present))

    #expect(!removes(absent, after: nil), "the regions have just found each other")
    #expect(!removes(answer(of: State(), index: 2), after: present), "the servers have lost their data")
    #expect(!removes(answer(of: State(), index: 11, restoredAt: 11), after: present), "a snapshot was restored")
    #expect(!removes(answer(of: State(), index: 12), after: absent), "it was absent before")
  }

  @Test func aNamespaceStaysWhileItIsInUse() throws {
    var copy = State()
    var (upsert, namespace, registration) = (NamespaceUpsert(), Namespace(), JobRegistration())
    namespace.name = "shop"
    upsert.namespaces = [namespace]
    try apply(.namespaceUpsert(upsert), to: &copy)
    (registration.job.id, registration.job.namespace) = ("web", "shop")
    try apply(.jobRegistration(registration), to: &copy)
    #expect(try replicate(State(), into: &copy) == 0 && copy.reader.namespace("shop") != nil)
    var purge = JobDeregistration()
    (purge.namespace, purge.jobID, purge.purge) = ("shop", "web", true)
    try apply(.jobDeregistration(purge), to: &copy)
    #expect(try replicate(State(), into: &copy) == 1 && copy.reader.namespace("shop") == nil)
  }
}
