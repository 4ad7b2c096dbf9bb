import Codec
import Model

/// Allocations by id, indexed by node, job, evaluation and deployment. `State.put` writes them, and updates only the indexes
/// that a change affects.
enum AllocationTable: StateTable {
  typealias Row = Shared<StoredAllocation>
  typealias Item = AllocationItem

  static let id: Table = .allocations
  static let name: String = "Allocs"
  static let snapshotTag: Int = 9
  static let eventTopic: StaticString? = "Allocation"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.allocations }

  static func key(of row: Row) -> Identifier { row.value.id }

  static func item(for row: Row, in snapshot: inout SnapshotWriter) -> AllocationItem {
    let specification = snapshot.number(of: row.value.job)
    return AllocationItem(row.value, specification: specification, metric: snapshot.number(of: row.value.metric))
  }

  static func row(from item: AllocationItem, _ shared: SharedValues) throws(CodecError) -> Row {
    Shared(item.allocation(try shared.specification(item.specification), shared.metric(item.metric)))
  }

  static func index(_ row: Row, in state: inout State) {
    let allocation = row.value
    state.columns.add(allocation)
    state.countRunningChild(allocation, 1)
    state.meter(allocation, 1)
    state.indexUnlistedServices(from: nil, to: allocation)
    if allocation.liveServices.isEmpty { return }
    for service in allocation.services {
      // When its last change was is not written down: no earlier than this, and who waits for a change looks once more.
      state.offer(service.name, by: allocation, at: state.reader.index(of: .services))
    }
    state.countTags(of: allocation.listedServices, in: allocation.jobKey.namespace, 1)
    let catalogServices: [OfferedService] = allocation.catalogServices
    state.indexMeshEndpoints(of: allocation.id, from: [], to: catalogServices)
    for service in catalogServices {
      state.setCatalog(service.name, isOffered: true, by: allocation.id, at: state.reader.index(of: .catalog))
    }
  }

  /// Builds the indexes by node, job, evaluation, deployment and age when a snapshot's last row is in. Rows come in the random
  /// order of their ids, so inserting each would miss the processor's cache at every level of five trees.
  static func indexAll(in reader: inout StateReader) {
    typealias Groups = [Identifier: [Identifier]]
    var (byNode, byEvaluation, byDeployment): (Groups, Groups, Groups) = ([:], [:], [:])
    var byJob: [JobKey: [Shared<StoredAllocation>]] = [:]
    var byAge: [UInt64: [Identifier]] = [:]
    for (id, row) in reader.allocations {
      byNode[row.value.nodeID, default: []].append(id)
      byJob[row.value.jobKey, default: []].append(row)
      byAge[row.value.createIndex, default: []].append(id)
      byEvaluation[row.value.evalID, default: []].append(id)
      if !row.value.deploymentID.isNone { byDeployment[row.value.deploymentID, default: []].append(id) }
    }
    func table<Key>(_ groups: [Key: [Identifier]]) -> OrderedTable<Key, StateReader.IdentifierSet> {
      groups.sorted { $0.key < $1.key }.reduce(into: OrderedTable()) {
        $0.set($1.key, OrderedTable(ascending: $1.value, value: StateReader.Nothing()))
      }
    }
    (reader.allocationsByNode, reader.allocationsByJob) = (
      table(byNode), table(byJob.mapValues { $0.map { $0.value.id } })
    )
    (reader.allocationsByEvaluation, reader.allocationsByDeployment) = (table(byEvaluation), table(byDeployment))
    reader.allocationsByCreation = CreationOrder(
      ascending: byAge.sorted { $0.key < $1.key }.flatMap { index, ids in ids.map { CreationKey(index, $0) } },
      value: StateReader.Nothing())
    for (key, rows) in byJob.sorted(by: { $0.key < $1.key }) {
      reader.activity.modify(key, initial: JobActivity()) { activity in
        for row in rows { activity.count(row.value, 1) }
        return true
      }
    }
  }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func printed(_ row: Row) -> any FieldValue { row.value.allocation(includingJob: false) }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {
    let value = row.value
    keys.insert(.allocation(value.id))
    keys.insert(.jobAllocations(value.jobKey))
    keys.insert(.nodeAllocations(value.nodeID))
    keys.insert(.evaluationAllocations(value.evalID))
    if !value.deploymentID.isNone { keys.insert(.deploymentAllocations(value.deploymentID)) }
  }

  static func eventSubject(of row: Row) -> EventSubject? {
    let value = row.value
    return EventSubject(
      key: value.id.description, namespace: value.jobKey.namespace,
      filterKeys: [value.jobKey.id, value.deploymentID.description], record: value.allocation(includingJob: false))
  }
}

/// An allocation in a snapshot.
struct AllocationItem: Record {
  var id: Identifier = .none
  var specification = 0
  var group = 0
  var nameIndex = 0
  var nodeID: Identifier = .none
  var nodeName = ""
  var evalID: Identifier = .none
  var ports: [PortMapping] = []
  var desiredStatus: AllocationDesiredStatus = .run
  var clientStatus: AllocationClientStatus = .pending
  var desiredTransition: DesiredTransition?
  var desiredDescription = ""
  var clientDescription = ""
  var deploymentID: Identifier = .none
  var deploymentStatus: AllocDeploymentStatus?
  var previousAllocation: Identifier = .none
  var nextAllocation: Identifier = .none
  var followupEvalID: Identifier = .none
  var taskStates: Blob?
  var rare: StoredAllocation.RareFields?
  var createIndex: UInt64 = 0
  var modifyIndex: UInt64 = 0
  var allocModifyIndex: UInt64 = 0
  var createTime: Timestamp = .zeroValue
  var modifyTime: Timestamp = .zeroValue
  var cpu = 0
  var memory = 0
  var disk = 0
  /// The number of its metric, counted from 1; 0 for none.
  var metric = 0
  var oversubscribesMemory = false
  /// Nil for none.
  var nodeScore: Int?
  var isStandby: Bool = false
  var endCause: EndCause?
  var stopReason: StopReason?
  var reportSequence: UInt64 = 0

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Specification", &specification)
    v.field(3, "Group", &group)
    v.field(4, "NameIndex", &nameIndex)
    v.field(5, "NodeID", &nodeID)
    v.field(6, "NodeName", &nodeName)
    v.field(7, "EvalID", &evalID)
    v.field(8, "Ports", &ports)
    v.field(9, "DesiredStatus", &desiredStatus)
    v.field(10, "ClientStatus", &clientStatus)
    v.field(11, "DesiredTransition", &desiredTransition)
    v.field(12, "DesiredDescription", &desiredDescription)
    v.field(13, "ClientDescription", &clientDescription)
    v.field(14, "DeploymentID", &deploymentID)
    v.field(15, "DeploymentStatus", &deploymentStatus)
    v.field(16, "PreviousAllocation", &previousAllocation)
    v.field(17, "NextAllocation", &nextAllocation)
    v.field(18, "FollowupEvalID", &followupEvalID)
    v.field(19, "TaskStates", &taskStates)
    v.field(20, "Rare", &rare)
    v.field(21, "CreateIndex", &createIndex)
    v.field(22, "ModifyIndex", &modifyIndex)
    v.field(23, "AllocModifyIndex", &allocModifyIndex)
    v.field(24, "CreateTime", &createTime)
    v.field(25, "ModifyTime", &modifyTime)
    v.field(26, "CPU", &cpu)
    v.field(27, "Memory", &memory)
    v.field(28, "Disk", &disk)
    v.field(29, "Metric", &metric)
    v.field(30, "OversubscribesMemory", &oversubscribesMemory)
    v.field(31, "NodeScore", &nodeScore)
    v.field(32, "Standby", &isStandby)
    v.field(33, "EndCause", &endCause)
    v.field(34, "StopReason", &stopReason)
    v.field(35, "ReportSequence", &reportSequence)
  }

  init() {}

  init(_ allocation: StoredAllocation, specification: Int, metric: Int) {
    id = allocation.id
    self.metric = metric
    isStandby = allocation.isStandby
    endCause = allocation.reportedEndCause
    stopReason = allocation.plannedStopReason
    reportSequence = allocation.reportSequence
    oversubscribesMemory = allocation.oversubscribesMemory
    nodeScore = allocation.nodeScore < 0 ? nil : Int(allocation.nodeScore)
    self.specification = specification
    group = Int(allocation.groupIndex)
    nameIndex = Int(allocation.nameIndex)
    nodeID = allocation.nodeID
    nodeName = allocation.nodeName
    evalID = allocation.evalID
    ports = allocation.ports
    desiredStatus = allocation.desiredStatus
    clientStatus = allocation.clientStatus
    desiredTransition = allocation.desiredTransition == DesiredTransition() ? nil : allocation.desiredTransition
    desiredDescription = allocation.desiredDescription
    clientDescription = allocation.clientDescription
    deploymentID = allocation.deploymentID
    deploymentStatus = allocation.deploymentStatus
    previousAllocation = allocation.previousAllocation
    nextAllocation = allocation.nextAllocation
    followupEvalID = allocation.followupEvalID
    taskStates = allocation.encodedTaskStates.isEmpty ? nil : Blob(allocation.encodedTaskStates)
    rare = allocation.rare?.value
    createIndex = allocation.createIndex
    modifyIndex = allocation.modifyIndex
    allocModifyIndex = allocation.allocModifyIndex
    createTime = allocation.createTime
    modifyTime = allocation.modifyTime
    cpu = Int(allocation.demand.cpu)
    memory = Int(allocation.demand.memory)
    disk = Int(allocation.demand.disk)
  }

  func allocation(_ job: Shared<Job>, _ metric: Shared<PlacementMetric>?) -> StoredAllocation {
    var result = StoredAllocation(
      id: id, job: job, groupIndex: UInt16(clamping: group), nameIndex: UInt32(clamping: nameIndex), nodeID: nodeID,
      nodeName: nodeName, evalID: evalID,
      demand: Demand(cpu: Int32(clamping: cpu), memory: Int32(clamping: memory), disk: Int32(clamping: disk)),
      ports: ports)
    result.desiredStatus = desiredStatus
    result.clientStatus = clientStatus
    result.desiredTransition = desiredTransition ?? DesiredTransition()
    result.desiredDescription = desiredDescription
    result.clientDescription = clientDescription
    result.deploymentID = deploymentID
    result.deploymentStatus = deploymentStatus
    result.previousAllocation = previousAllocation
    result.nextAllocation = nextAllocation
    result.followupEvalID = followupEvalID
    result.encodedTaskStates = taskStates?.bytes ?? []
    result.rare = rare.map { Shared($0) }
    result.metric = metric
    result.isStandby = isStandby
    result.reportedEndCause = endCause
    result.plannedStopReason = stopReason
    result.convertSentences()
    result.reportSequence = reportSequence
    result.oversubscribesMemory = oversubscribesMemory
    result.nodeScore = nodeScore.map { Int32(clamping: $0) } ?? -1
    result.createIndex = createIndex
    result.modifyIndex = modifyIndex
    result.allocModifyIndex = allocModifyIndex
    result.createTime = createTime
    result.modifyTime = modifyTime
    return result
  }
}
