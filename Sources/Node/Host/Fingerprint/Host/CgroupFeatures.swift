internal import Isolation
internal import Model

/// Which of the limits that not every host can enforce this one can.
package enum CgroupFeatures {
  /// Node attributes: "true", or why not. Jobs that need one are placed where it is "true" (`DriverConfig.attributes`).
  ///
  /// - Parameter group: the group that tasks' groups are in; it must be there.
  package static func attributes(below group: String) -> [String: String] {
    guard let driver = try? CgroupLayout.ofThisHost().driver else { return [:] }
    let missing = driver.unavailable(in: group)
    var found: [String: String] = [:]
    for (option, limit) in [
      ("cpu_hard_limit", "cpuQuotaMicroseconds"), ("io_weight", "ioWeight"), ("hugepages", "hugePages"),
    ] {
      found[DriverConfig.attribute(of: option)] = missing[limit] ?? "true"
    }
    return found
  }
}
