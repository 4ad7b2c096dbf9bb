import Codec
package import Model
package import State

extension StoredAllocation {
  /// The checks that the servers know of, and whether those are all. Without a report, only those in the catalog are known.
  package var checks: (known: [ReportedCheck], areAll: Bool) {
    let reported: [ReportedCheck] = condition.checks
    guard reported.isEmpty else { return (reported, true) }
    let known: [ReportedCheck] = catalogServices.flatMap(\.catalogChecks)
    let declared: [Service] = (group?.allServices ?? []).filter { !$0.checks.isEmpty }
    return (known, declared.isEmpty || !known.isEmpty && declared.allSatisfy(\.isConsul))
  }
}

extension OfferedService {
  package var catalogChecks: [ReportedCheck] {
    (catalog?.checks ?? []).map { listed in
      var check = ReportedCheck()
      check.name = listed.name
      check.service = name
      check.task = task
      check.portLabel = portLabel
      check.status = ReportedCheck.Status(rawValue: listed.status) ?? .unknown
      check.output = listed.output
      return check
    }
  }
}
