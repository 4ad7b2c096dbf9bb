/// An element of an XML response. It reads what AWS's services write: attributes are skipped, and a DTD is refused.
public struct XMLNode: Sendable, Equatable {
  /// The name in its tag.
  public let name: String
  /// The text directly inside it, with references resolved.
  public private(set) var text: String = ""
  /// The elements directly inside it.
  public private(set) var children: [XMLNode] = []

  private static let maximumDepth: Int = 64
  private static let entities: [String: Unicode.Scalar] = ["amp": "&", "lt": "<", "gt": ">", "quot": "\"", "apos": "'"]

  private init(name: String) { self.name = name }

  /// The root element of a document; nil if the document is malformed or incomplete.
  public init?(parsing document: [UInt8]) {
    var open: [XMLNode] = []
    var rest: ArraySlice<UInt8> = document[...]
    while let start = rest.firstIndex(of: UInt8(ascii: "<")) {
      if !open.isEmpty { open[open.count - 1].text += Self.unescaped(rest[..<start]) }
      rest = rest[start...]
      if Self.take(from: "<?", to: "?>", &rest) != nil || Self.take(from: "<!--", to: "-->", &rest) != nil { continue }
      if !open.isEmpty, let data = Self.take(from: "<![CDATA[", to: "]]>", &rest) {
        open[open.count - 1].text += String(decoding: data, as: UTF8.self)
        continue
      }
      guard let tag = Self.takeTag(&rest) else { return nil }
      if tag.opens { open.append(XMLNode(name: tag.name)) }
      guard open.count <= Self.maximumDepth else { return nil }
      guard tag.closes else { continue }
      guard let element = open.popLast(), element.name == tag.name else { return nil }
      if open.isEmpty {
        self = element
        return
      }
      open[open.count - 1].children.append(element)
    }
    return nil
  }

  /// The text of the first element at a path of child names.
  public subscript(_ path: String...) -> String? { elements(at: path).first?.text }

  /// Every element at a path of child names.
  public func all(_ path: String...) -> [XMLNode] { elements(at: path) }

  /// The first element of a name at any depth.
  public func descendant(_ name: String) -> XMLNode? {
    for child in children {
      if let found = child.name == name ? child : child.descendant(name) { return found }
    }
    return nil
  }

  private func elements(at path: [String]) -> [XMLNode] {
    path.reduce([self]) { level, name in level.flatMap { $0.children.filter { $0.name == name } } }
  }

  /// Removes a delimited section from the front and returns its inside.
  private static func take(from opening: String, to closing: String, _ rest: inout ArraySlice<UInt8>)
    -> ArraySlice<UInt8>?
  {
    guard rest.starts(with: opening.utf8) else { return nil }
    let inside: ArraySlice<UInt8> = rest.dropFirst(opening.utf8.count)
    guard let end = inside.indices.first(where: { inside[$0...].starts(with: closing.utf8) }) else { return nil }
    rest = inside[end...].dropFirst(closing.utf8.count)
    return inside[..<end]
  }

  private static func takeTag(_ rest: inout ArraySlice<UInt8>) -> (name: String, opens: Bool, closes: Bool)? {
    let slash: UInt8 = UInt8(ascii: "/")
    var quote: UInt8?
    let end: Int? = rest.firstIndex { byte in
      if byte == quote { quote = nil } else if quote == nil, "\"'".utf8.contains(byte) { quote = byte }
      return quote == nil && byte == UInt8(ascii: ">")
    }
    guard let end else { return nil }
    let inside: ArraySlice<UInt8> = rest[..<end].dropFirst()
    rest = rest[end...].dropFirst()
    let isEnd: Bool = inside.first == slash
    let name: ArraySlice<UInt8> = inside.dropFirst(isEnd ? 1 : 0).prefix { $0 > 0x20 && $0 != slash }
    guard let first = name.first, !"!?".utf8.contains(first) else { return nil }
    return (String(decoding: name, as: UTF8.self), !isEnd, isEnd || inside.last == slash)
  }

  private static func unescaped(_ text: ArraySlice<UInt8>) -> String {
    var bytes: [UInt8] = []
    var rest: ArraySlice<UInt8> = text
    while let byte = rest.popFirst() {
      guard byte == UInt8(ascii: "&"), let end = rest.prefix(10).firstIndex(of: UInt8(ascii: ";")),
        let scalar = scalar(named: String(decoding: rest[..<end], as: UTF8.self))
      else {
        bytes.append(byte)
        continue
      }
      bytes += String(scalar).utf8
      rest = rest[(end + 1)...]
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  private static func scalar(named name: String) -> Unicode.Scalar? {
    guard name.hasPrefix("#") else { return entities[name] }
    let number: UInt32? = name.hasPrefix("#x") ? UInt32(name.dropFirst(2), radix: 16) : UInt32(name.dropFirst())
    return number.flatMap { Unicode.Scalar($0) }
  }
}
