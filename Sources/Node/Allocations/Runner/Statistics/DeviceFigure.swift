package import Codec
package import Telemetry

/// One number from a device plugin's statistics, as a gauge.
struct DeviceFigure {
  /// The plugin's name for it in lower case with underscores; `_max` is appended for a denominator.
  let name: String
  let value: Double
  let labels: [String: String]

  /// Every number in a list of `DeviceStats`.
  static func all(in groups: [JSONValue]) -> [DeviceFigure] {
    groups.flatMap { group -> [DeviceFigure] in
      (group["InstanceStats"]?.objectValue?.members ?? []).flatMap { id, statistics -> [DeviceFigure] in
        let labels: [String: String] = [
          "device_vendor": group["Vendor"]?.stringValue ?? "", "device_type": group["Type"]?.stringValue ?? "",
          "device_model": group["Name"]?.stringValue ?? "", "device_id": id,
        ]
        return figures(in: statistics["Stats"], prefix: "", labels)
      }
    }
  }

  private static func figures(in object: JSONValue?, prefix: String, _ labels: [String: String]) -> [DeviceFigure] {
    var found: [DeviceFigure] = []
    for (name, value) in object?["Attributes"]?.objectValue?.members ?? [] {
      for (part, suffix) in [("Numerator", ""), ("Denominator", "_max")] {
        guard let number = value["Int\(part)Val"]?.doubleValue ?? value["Float\(part)Val"]?.doubleValue else {
          continue
        }
        found.append(DeviceFigure(name: prefix + identifier(name) + suffix, value: number, labels: labels))
      }
    }
    for (name, nested) in object?["Nested"]?.objectValue?.members ?? [] {
      found += figures(in: nested, prefix: prefix + identifier(name) + ".", labels)
    }
    return found
  }

  private static func identifier(_ name: String) -> String {
    name.lowercased().split { !$0.isASCII || !($0.isLetter || $0.isNumber) }.joined(separator: "_")
  }
}

extension MetricReadings {
  /// Adds every number in a list of `DeviceStats`.
  package mutating func addDevices(_ statistics: [JSONValue], as prefix: String, _ labels: MetricLabels) {
    for figure in DeviceFigure.all(in: statistics) {
      gauge("\(prefix).\(figure.name)", figure.value, labels.merging(figure.labels) { $1 })
    }
  }
}
