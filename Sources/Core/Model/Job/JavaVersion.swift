import Codec

/// A task's `java_version`. The scheduler chooses a node by it, and the driver one of that node's runtimes.
public struct JavaVersion: Sendable, Hashable {
  /// The node attribute that lists the versions of its runtimes, with commas.
  public static let attribute: String = "driver.java.versions"

  /// As the job has it, such as `17` or `17.0.9`.
  public let text: String

  /// Nil for an empty text, which asks for the node's default.
  public init?(_ text: String) {
    if text.isEmpty { return nil }
    self.text = text
  }

  /// Nil if the task asks for none, or by a variable that only its node can fill in.
  public init?(of task: JobTask) {
    guard task.driver == "java", let value = task.config["java_version"], value != .null else { return nil }

    let text: String = value.stringValue ?? JSON.text(value)
    if text.utf8.contains(UInt8(ascii: "$")) { return nil }
    self.init(text)
  }

  /// Whether this is all of a runtime's version, or its first numbers. Java 8 calls itself 1.8.
  public func matches(_ version: String) -> Bool {
    let modern: String = version.hasPrefix("1.") ? String(version.dropFirst(2)) : version
    return [version, modern].contains { own in
      own == text || [".", "_", "+", "-"].contains { own.hasPrefix(text + $0) }
    }
  }

  /// Whether a node lists its runtimes, and none matches. An external driver named `java` lists none.
  public func isMissing(on node: Node) -> Bool {
    guard let versions = node.attributes[Self.attribute] else { return false }
    return !versions.split(separator: ",").contains { matches(String($0)) }
  }
}
