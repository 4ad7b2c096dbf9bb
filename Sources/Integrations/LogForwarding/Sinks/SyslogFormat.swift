internal import Codec

/// Syslog messages. Pure.
struct SyslogFormat {
  var facility: Int

  /// RFC 5612 sets this enterprise number aside for those who have none.
  private static let elementName: String = "serai@32473"

  /// RFC 5424, with the labels as structured data.
  func messages(of group: LineGroup) -> (Line) -> [UInt8] {
    let start: [UInt8] = Array("<\(facility * 8 + group.severity)>1 ".utf8)
    let fields: [String] = [
      Self.word(group.labels["node"], limit: 255), Self.word(group.programName, limit: 48),
      Self.word(group.labels["alloc_id"], limit: 128), Self.word(group.labels["stream"], limit: 32),
    ]
    let header: [UInt8] = Array(" \(fields.joined(separator: " ")) ".utf8) + Self.structuredData(group) + [0x20]
    return { line in
      // The format allows six digits of a second.
      var bytes: [UInt8] = start + Timestamp(nanoseconds: line.time - line.time % 1000).description.utf8
      bytes += header
      bytes += line.text
      return bytes
    }
  }

  /// As syslog(3) writes them. Daemons do not read RFC 5424 on `/dev/log`, so the labels begin the text.
  func localMessages(of group: LineGroup) -> (Line) -> [UInt8] {
    let start: String = "<\(facility * 8 + group.severity)>\(Self.word(group.programName, limit: 48)): "
    let header: [UInt8] = Array(start.utf8) + Self.structuredData(group) + [0x20]
    return { header + $0.text }
  }

  /// Printable ASCII without what ends a tag; "-" for nothing.
  private static func word(_ text: String?, limit: Int) -> String {
    let bytes: [UInt8] = (text ?? "").utf8.prefix(limit).map {
      (33...126).contains($0) && !":[]/".utf8.contains($0) ? $0 : UInt8(ascii: "_")
    }
    return bytes.isEmpty ? "-" : String(decoding: bytes, as: UTF8.self)
  }

  private static func structuredData(_ group: LineGroup) -> [UInt8] {
    var bytes: [UInt8] = Array("[\(elementName)".utf8)
    for (name, value) in group.sortedLabels {
      bytes += " \(name)=\"".utf8
      for byte in value.utf8 {
        if "\"\\]".utf8.contains(byte) { bytes.append(UInt8(ascii: "\\")) }
        // A line feed would end the message on TCP.
        bytes.append(byte < 0x20 ? 0x20 : byte)
      }
      bytes.append(UInt8(ascii: "\""))
    }
    return bytes + [UInt8(ascii: "]")]
  }
}
