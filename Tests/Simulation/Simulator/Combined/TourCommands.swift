import Codec
import Linux
import Promises

/// `serai-sim scenario` and `serai-sim check`, with which the tour shares the simulator's generator and checker.
enum TourCommands {
  private enum ExitStatus: Int32 { case kept, broken, badInput, unsettled }

  private static let largestHistoryBytes: Int = 1 << 30

  /// - Returns: the exit status; nil for wrong arguments.
  static func printScenario(_ arguments: ArraySlice<String>) -> Int32? {
    var options: [String: String] = [
      "--seed": "1", "--seconds": "45", "--nodes": "3", "--program": "/task", "--without": "", "--agents": "serai",
    ]
    var rest: ArraySlice<String> = arguments
    while let name = rest.popFirst() {
      guard let value = rest.popFirst(), options.updateValue(value, forKey: name) != nil else { return nil }
    }

    let excluded: [Feature?] = (options["--without"] ?? "").split(separator: ",").map { Feature(rawValue: String($0)) }
    guard let seed = UInt64(options["--seed"] ?? ""), let seconds = UInt16(options["--seconds"] ?? ""),
      let nodes = UInt8(options["--nodes"] ?? ""), nodes > 0, !excluded.contains(nil)
    else { return nil }

    let scenario: Scenario = .init(
      seed: seed, duration: Int(seconds) * 1_000, nodes: Int(nodes), without: Set(excluded.compactMap(\.self)))
    var jobspecs: [String: String] = [:]
    for shape in scenario.steps.compactMap(\.shape) {
      jobspecs[String(shape.revision)] = shape.jobspec(
        program: options["--program"] ?? "", optsOut: options["--agents"] != "nomad")
    }
    print("{\"Scenario\": \(JSON.text(scenario)), \"Jobspecs\": \(JSON.text(jobspecs))}")
    return 0
  }

  /// - Returns: the exit status; nil for wrong arguments.
  static func check(_ arguments: ArraySlice<String>) -> Int32? {
    guard let path = arguments.first, arguments.dropFirst().allSatisfy({ $0 == "--unsettled" }) else { return nil }
    guard let history = readHistory(path) else { return ExitStatus.badInput.rawValue }

    let violations: [Violation] = history.violations
    let unsettled: [Violation] = arguments.count == 1 ? history.unsettled : []
    for violation in violations + unsettled { print("BROKEN: \(violation)") }

    if !violations.isEmpty { return ExitStatus.broken.rawValue }
    return (unsettled.isEmpty ? ExitStatus.kept : .unsettled).rawValue
  }

  private static func readHistory(_ path: String) -> ClusterHistory? {
    do {
      let lines: [ArraySlice<UInt8>] = try Files.read(path, limit: largestHistoryBytes).split(
        separator: UInt8(ascii: "\n"))
      if let history = ClusterHistory(try lines.map { try JSON.decode(Observation.self, from: Array($0)) }) {
        return history
      }
      print("the history \(path) has no line that describes the cluster")
    } catch {
      print("failed to read the history \(path): \(error)")
    }
    return nil
  }
}
