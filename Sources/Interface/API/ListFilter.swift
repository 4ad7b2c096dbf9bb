internal import Codec
internal import FilterExpression
internal import HTTP
internal import Model
internal import State

/// A request's `filter`, with one budget of time for all the records that it is applied to.
struct ListFilter {
  static let budget: Duration = .seconds(10)

  private let expression: FilterExpression?
  private let deadline: ContinuousClock.Instant = ContinuousClock.now + Self.budget

  /// - Parameter text: nil or empty selects everything.
  init(_ text: String?) throws(APIError) {
    guard let text, !text.isEmpty else {
      expression = nil
      return
    }
    expression = try APIError.wrapping("the query's filter") { try FilterExpression(text) }
  }

  /// Returns what this filter looks at for each allocation.
  var allocationRecord: (StoredAllocation) -> FilteredAllocation {
    let fields: Set<String> = expression?.fields ?? []
    guard fields.subtracting(["Job"]).isSubset(of: FilteredAllocation.fieldsOfStub) else {
      return { FilteredAllocation(whole: $0.allocation(includingJob: true)) }
    }
    guard fields.contains("Job") else { return { FilteredAllocation(stub: AllocationListStub(of: $0)) } }

    // The allocations of a job version mostly follow each other.
    var version: Shared<Job>?
    var ofVersion = FilteredAllocation()
    return { allocation in
      if version !== allocation.job {
        var job: Job = allocation.job.value
        job.fillServersFields()
        ofVersion.job = job
        version = allocation.job
      }

      var record: FilteredAllocation = ofVersion
      if fields.count > 1 { record.stub = AllocationListStub(of: allocation) }
      return record
    }
  }

  /// - Throws: also when the budget is used up or the caller has left.
  func selects<R: Record>(_ record: @autoclosure () -> R) throws(APIError) -> Bool {
    guard let expression else { return true }
    if Task.isCancelled { throw .badRequest("the request was cancelled") }
    guard ContinuousClock.now < deadline else {
      throw .badRequest(
        "the query's filter takes more than \(Self.budget.components.seconds) s: simplify it, or narrow the list by prefix"
      )
    }
    return try APIError.wrapping("the query's filter") { try expression.selects(record()) }
  }
}

/// An allocation as a filter sees it. It is expanded only for a filter that needs more than its stub and its job.
struct FilteredAllocation: Record {
  /// The fields that are the same in `AllocationListStub` and `Allocation`.
  static let fieldsOfStub: Set<String> = [
    "ID", "EvalID", "Name", "Namespace", "NodeID", "NodeName", "JobID", "TaskGroup", "DesiredStatus",
    "DesiredDescription", "ClientStatus", "ClientDescription", "TaskStates", "DeploymentStatus", "NextAllocation",
    "CreateIndex", "ModifyIndex", "CreateTime", "ModifyTime",
  ]

  var stub: AllocationListStub?
  @Indirect var job: Job? = nil
  @Indirect var whole: Allocation? = nil

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    stub?.visit(&v)
    if !_job.isZero { v.field(320, "Job", &_job) }
    var expanded = whole
    expanded?.visit(&v)
  }
}
