internal import Linux

/// A host's name or numeric address, and a port.
public struct HostPort: Hashable, Sendable, CustomStringConvertible {
  /// Without brackets.
  public var host: String
  /// TCP or UDP.
  public var port: UInt16

  /// Checks nothing.
  public init(host: String, port: UInt16) { (self.host, self.port) = (host, port) }

  /// Reads `host:port` or `[IPv6]:port`, and with a `defaultPort` also `host`, `[IPv6]` and a bare IPv6 address.
  /// Nil for an empty host or a port that is not from 1 to 65535. The host's characters are not checked.
  public init?(_ text: String, defaultPort: UInt16? = nil) {
    guard let (host, digits) = Self.split(text), !host.isEmpty else { return nil }
    let given: UInt16? = digits.flatMap { UInt16($0) }
    guard given != 0, let port = digits == nil ? defaultPort : given else { return nil }
    self.init(host: host, port: port)
  }

  /// The host without brackets and what follows its colon, either of which may be empty. Text with several colons and no
  /// brackets is a host. Nil if a bracket is not closed, or is followed by anything but a colon.
  public static func split(_ text: String) -> (host: String, port: String?)? {
    var rest: Substring.UTF8View = text[...].utf8
    guard rest.first == UInt8(ascii: "[") else {
      let port: String? = rest.count { $0 == UInt8(ascii: ":") } == 1 ? rest.removeSuffix(from: ":") : nil
      return (rest.text, port)
    }
    rest.removeFirst()
    guard let after = rest.removeSuffix(from: "]")?.utf8, after.isEmpty || after.first == UInt8(ascii: ":") else {
      return nil
    }
    return (rest.text, after.isEmpty ? nil : after.dropFirst().text)
  }

  /// `host:port`, with brackets around an IPv6 address.
  public var description: String { hostPort(host, port) }
}

extension Substring.UTF8View {
  var text: String { String(decoding: self, as: UTF8.self) }

  /// Removes the first `mark` and returns what followed it; nil if there is none.
  mutating func removeSuffix(from mark: Unicode.Scalar) -> String? {
    guard let place = firstIndex(of: UInt8(ascii: mark)) else { return nil }
    defer { self = self[..<place] }
    return self[place...].dropFirst().text
  }
}
