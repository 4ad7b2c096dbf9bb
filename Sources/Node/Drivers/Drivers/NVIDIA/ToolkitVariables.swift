internal import Devices

/// What the variables of an image and its job ask of NVIDIA's container toolkit. Pure.
///
/// Source: the toolkit's documentation, "Specialized Configurations with Docker".
struct ToolkitVariables {
  private static let knownCapabilities: [Substring] = [
    "all", "compat32", "compute", "display", "graphics", "ngx", "utility", "video",
  ]

  private var values: [String: String] = [:]
  private let isOfImage: Bool

  /// - Parameter environment: `NAME=value`; the last of a name counts.
  init(_ environment: [String], isOfImage: Bool) {
    self.isOfImage = isOfImage
    for line in environment where line.hasPrefix("NVIDIA_") || line.hasPrefix("CUDA_VERSION=") {
      let parts: [Substring] = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      if parts.count == 2 { values[String(parts[0])] = String(parts[1]) }
    }
  }

  /// The CUDA version of an image from before `NVIDIA_REQUIRE_CUDA`, which gets all GPUs and capabilities by default.
  private var legacyVersion: DottedVersion? {
    guard isOfImage, (values["NVIDIA_REQUIRE_CUDA"] ?? "").isEmpty else { return nil }
    return values["CUDA_VERSION"].flatMap { DottedVersion($0.split(separator: ".").prefix(2).joined(separator: ".")) }
  }

  /// The entries of `NVIDIA_VISIBLE_DEVICES`: none for the driver alone, nil for nothing at all.
  var namedGPUs: [String]? {
    let names: [String] = Self.list(values["NVIDIA_VISIBLE_DEVICES"] ?? (legacyVersion == nil ? "" : "all"))
      .map { String($0.trimmingPrefix("nvidia.com/gpu=")) }
    return names.isEmpty || names.contains("void") ? nil : names.filter { $0 != "none" }
  }

  private var capabilities: [Substring] {
    Self.list(values["NVIDIA_DRIVER_CAPABILITIES"] ?? (legacyVersion == nil ? "" : "all"))
  }

  var wantsGraphics: Bool { capabilities.contains { ["all", "display", "graphics"].contains($0) } }

  /// What users are told about requests that have no effect.
  var notes: [String] {
    let unknown: [Substring] = capabilities.filter { !Self.knownCapabilities.contains($0) }
    let unmet: [String] = ["NVIDIA_IMEX_CHANNELS", "NVIDIA_MIG_CONFIG_DEVICES", "NVIDIA_MIG_MONITOR_DEVICES"]
      .filter { values[$0]?.isEmpty == false }
    return unknown.prefix(1).map { "NVIDIA_DRIVER_CAPABILITIES: there is no capability \"\($0.prefix(40))\"" }
      + (capabilities.contains("compat32") ? ["NVIDIA_DRIVER_CAPABILITIES: compat32 has no effect"] : [])
      + unmet.map { "\($0) has no effect: list the nodes that it stands for in the task's devices" }
  }

  private static func list(_ text: String) -> [Substring] { text.split { $0 == "," || $0 == " " } }

  /// Checks every `NVIDIA_REQUIRE_*` against each of the task's GPUs.
  ///
  /// - Parameter compat: the CUDA version of the task's own driver, if that is used.
  func checkRequirements(of driver: NVIDIADriver, compat: String?) throws(DriverError) {
    if ["1", "t", "true"].contains(values["NVIDIA_DISABLE_REQUIRE"]?.lowercased()) { return }
    // The one for Jetson boards lists mounts.
    var all: [String: String] = values.filter {
      $0.key.hasPrefix("NVIDIA_REQUIRE_") && !$0.key.hasPrefix("NVIDIA_REQUIRE_JETPACK")
    }
    if let legacyVersion { all["CUDA_VERSION"] = "cuda>=\(legacyVersion)" }
    for (name, expression) in all.sorted(by: { $0.key < $1.key }) {
      let alternatives: [Substring] = expression.split(separator: " ")
      for gpu in driver.gpus.isEmpty ? [NVIDIADriver.GPU()] : driver.gpus where !alternatives.isEmpty {
        let facts: [Substring: String] = [
          "cuda": compat ?? driver.cudaVersion, "driver": driver.version, "arch": gpu.architecture, "brand": gpu.brand,
        ]
        if try Self.isMet(oneOf: alternatives, by: facts, in: name) { continue }
        let card: String = [("arch", gpu.architecture), ("brand", gpu.brand)].filter { !$1.isEmpty }
          .map { ", \($0) \($1)" }.joined()
        throw DriverError(
          .unsupported,
          "\(name) asks for \(alternatives[0].prefix(100))\(alternatives.count > 1 ? " or one of its alternatives" : ""), "
            + "but this node has CUDA \(driver.cudaVersion) (driver \(driver.version)\(card))"
            + (compat.map { " and the task's compat driver CUDA \($0)" } ?? "")
            + ": update the driver, use an image for an older CUDA, put a constraint on ${device.attr.cuda_version}, or "
            + "set NVIDIA_DISABLE_REQUIRE = true")
      }
    }
  }

  /// An alternative is a list of conditions that must all hold. One about which the driver tells nothing does.
  private static func isMet(oneOf alternatives: [Substring], by facts: [Substring: String], in name: String)
    throws(DriverError) -> Bool
  {
    search: for alternative in alternatives {
      for condition in alternative.split(separator: ",") {
        let subject: Substring = condition.prefix { !"<>=!".contains($0) }
        let relation: Substring = condition.dropFirst(subject.count).prefix { "<>=!".contains($0) }
        let wanted: Substring = condition.dropFirst(subject.count + relation.count)
        guard let fact = facts[subject], let accepted = orders[relation],
          subject == "brand" || DottedVersion(wanted) != nil
        else {
          throw DriverError(
            .configuration,
            "\(name): \"\(condition.prefix(100))\" is no condition on cuda, driver, arch or brand, such as cuda>=12.0")
        }
        var order: Int = fact == wanted.lowercased() ? 0 : 1
        if let own = DottedVersion(fact), let other = DottedVersion(wanted) {
          order = own < other ? -1 : other < own ? 1 : 0
        }
        if !fact.isEmpty && !accepted.contains(order) { continue search }
      }
      return true
    }
    return false
  }

  /// The results of a comparison that each relation accepts.
  private static let orders: [Substring: [Int]] = [
    "=": [0], "==": [0], "!=": [-1, 1], "<": [-1], "<=": [-1, 0], ">": [1], ">=": [0, 1],
  ]
}

/// Numbers with dots between them. Zeros at the end do not count in comparisons.
struct DottedVersion: Comparable, CustomStringConvertible {
  let description: String
  private var numbers: [UInt64] = []

  var major: UInt64 { numbers.first ?? 0 }

  init?(_ text: some StringProtocol) {
    description = String(text)
    for part in text.split(separator: ".", omittingEmptySubsequences: false) {
      guard let number = UInt64(part) else { return nil }
      numbers.append(number)
    }
    while numbers.last == 0 { numbers.removeLast() }
  }

  static func == (a: DottedVersion, b: DottedVersion) -> Bool { a.numbers == b.numbers }
  static func < (a: DottedVersion, b: DottedVersion) -> Bool { a.numbers.lexicographicallyPrecedes(b.numbers) }
}
