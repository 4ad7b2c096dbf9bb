internal import Net
internal import TemplateEngine

/// A template that selects addresses of this host, in the notation of go-sockaddr:
/// `{{ GetPrivateInterfaces | include "network" "10.0.0.0/8" | attr "address" }}`.
package enum SockaddrTemplate {
  /// Why a template could not be parsed or evaluated.
  package struct Failure: Error, CustomStringConvertible {
    package let description: String
  }

  /// A job's template may evaluate many of these, each within one of its own steps.
  private static let limits: TemplateLimits = TemplateLimits(steps: 2000, outputBytes: 64 << 10, depth: 20)

  /// Checks the syntax and the functions' names without looking at the host.
  package static func check(_ text: String) throws(Failure) { _ = try parsed(text, [], false) }

  /// Evaluates a template with this host's addresses.
  /// - Parameter allowsLoopback: `GetInterfaceIP` falls back to an address that routers don't forward.
  package static func evaluate(_ text: String, allowsLoopback: Bool = false) throws(Failure) -> String {
    try evaluate(text, among: HostAddress.ofThisHost(), allowsLoopback: allowsLoopback)
  }

  static func evaluate(_ text: String, among all: [HostAddress], allowsLoopback: Bool) throws(Failure) -> String {
    let template = try parsed(text, all, allowsLoopback)
    do throws(TemplateError) { return try template.render(value(all), limits: limits).description } catch {
      throw Failure(description: error.message.description)
    }
  }

  private static func parsed(
    _ text: String, _ all: [HostAddress], _ allowsLoopback: Bool
  ) throws(Failure) -> TemplateEngine.Template {
    var template = TemplateEngine.Template("sockaddr")
    template.functions = sources(all, allowsLoopback).merging(steps) { first, _ in first }
    do throws(TemplateError) { try template.parse(ByteString(text)) } catch {
      throw Failure(description: error.message.description)
    }
    return template
  }

  /// The functions that a pipeline begins with.
  private static func sources(_ all: [HostAddress], _ allowsLoopback: Bool) -> [ByteString: TemplateFunction] {
    var functions: [ByteString: TemplateFunction] = [:]
    functions["GetAllInterfaces"] = TemplateFunction { _ in value(all) }
    functions["GetDefaultInterfaces"] = TemplateFunction { _ in value(all.filter(\.isDefault)) }
    for (word, isPrivate) in [("Private", true), ("Public", false)] {
      functions[ByteString("Get\(word)Interfaces")] = TemplateFunction { _ in
        value(try all.routable(private: isPrivate))
      }
      functions[ByteString("Get\(word)IP")] = TemplateFunction { _ in
        joined(try all.routable(private: isPrivate).prefix(1))
      }
      functions[ByteString("Get\(word)IPs")] = TemplateFunction { _ in
        joined(try all.forwardable(private: isPrivate).sorted(keys: "type,size"))
      }
    }
    functions["GetInterfaceIPs"] = TemplateFunction([.string]) { call in
      joined(try all.including("name", text(call, 0)).sorted(keys: "type,size"))
    }
    functions["GetInterfaceIP"] = TemplateFunction([.string]) { call in
      // The name is a regular expression, but "eth1" must not select "veth1" where both exist.
      var named = all.filter { $0.interface == text(call, 0) }
      if named.isEmpty { named = try all.including("name", text(call, 0)) }
      var found = try named.including("flags", "forwardable").sorted(keys: "type,size")
      if allowsLoopback {
        let linkLocal = try named.including("flags", "link-local unicast")
        found += named.filter { !linkLocal.contains($0) }
      }
      return joined(found.prefix(1))
    }
    return functions
  }

  /// The functions that take a list of addresses as their last argument.
  private static let steps: [ByteString: TemplateFunction] = {
    var functions: [ByteString: TemplateFunction] = [:]
    func add(
      _ name: ByteString, _ parameters: [ValueType],
      _ body: @escaping @Sendable (TemplateCall, [HostAddress]) throws -> TemplateValue
    ) {
      functions[name] = TemplateFunction(parameters + [.any]) { call in
        try body(call, try addresses(call.arguments.last ?? .nil))
      }
    }
    add("include", [.string, .string]) { call, list in value(try list.including(text(call, 0), text(call, 1))) }
    add("exclude", [.string, .string]) { call, list in
      let excluded = try list.including(text(call, 0), text(call, 1))
      return value(list.filter { !excluded.contains($0) })
    }
    add("sort", [.string]) { call, list in value(try list.sorted(keys: text(call, 0))) }
    add("unique", [.string]) { call, list in value(try list.unique(text(call, 0))) }
    add("math", [.string, .string]) { call, list in value(try list.applying(text(call, 0), text(call, 1))) }
    add("limit", [.int]) { call, list in value(Array(list.prefix(max(number(call), 0)))) }
    add("offset", [.int]) { call, list in
      let offset = number(call)
      guard offset.magnitude <= UInt(list.count) else {
        throw FunctionFailure("the offset \(offset) exceeds the \(list.count) addresses")
      }
      return value(Array(offset < 0 ? list.suffix(-offset) : list.dropFirst(offset)))
    }
    add("attr", [.string]) { call, list in .text(try list.first?.attribute(text(call, 0)) ?? "") }
    add("join", [.string, .string]) { call, list in
      var parts: [String] = []
      for address in list { parts.append(try address.attribute(text(call, 0))) }
      return .text(parts.joined(separator: text(call, 1)))
    }
    return functions
  }()

  private static func text(_ call: TemplateCall, _ index: Int) -> String {
    if case .string(let text) = call.arguments[index] { text.description } else { "" }
  }

  private static func number(_ call: TemplateCall) -> Int {
    if case .int(let number) = call.arguments[0] { number } else { 0 }
  }

  private static func joined(_ list: some Sequence<HostAddress>) -> TemplateValue {
    .text(list.map(\.prefix.address.description).joined(separator: " "))
  }

  private static func value(_ list: [HostAddress]) -> TemplateValue {
    .list(list.map { TemplateValue.object(AddressObject($0)) })
  }

  private static func addresses(_ value: TemplateValue) throws(FunctionFailure) -> [HostAddress] {
    var elements = [value]
    if case .list(let list) = value { elements = list.elements }
    var result: [HostAddress] = []
    for element in elements {
      guard case .object(let object) = element, let found = object as? AddressObject else {
        throw FunctionFailure("the last argument must be addresses, such as those of GetAllInterfaces")
      }
      result.append(found.address)
    }
    return result
  }
}

/// An address as a value of a template.
private final class AddressObject: TemplateObject {
  let typeName: String = "sockaddr.IfAddr"
  let address: HostAddress

  init(_ address: HostAddress) { self.address = address }

  var printed: ByteString? {
    let link: LinkDetails = address.link
    return ByteString(
      "\(address.prefix.cidr) {\(link.index) \(link.mtu) \(address.interface) \(link.hardwareAddress) \(flags)}")
  }

  private var flags: String { address.flags.joined(separator: "|") }

  func member(_ name: ByteString) -> TemplateMember? {
    switch name.description {
    case "Name": .field(.text(address.interface))
    case "Index": .field(.int(address.link.index))
    case "MTU": .field(.int(address.link.mtu))
    case "HardwareAddr": .field(.text(address.link.hardwareAddress))
    case "Flags": .field(.text(flags))
    case "SockAddr": .field(.text(address.prefix.cidr))
    default: nil
    }
  }
}
