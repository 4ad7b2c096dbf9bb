extension DNSMessage {
  /// The message in at most `limit` bytes, but at least its header, first question and `OPT` record.
  ///
  /// Records that do not fit are left out from the end. Missing answers or authorities set `truncated`; missing additional
  /// records do not (RFC 2181, 9).
  public func encoded(limit: Int = DNSMessage.maximumBytes) -> [UInt8] {
    var options = DNSWriter()
    let option = additionals.first { $0.type == .opt }
    if let option { options.write(option) }
    let room = min(limit, Self.maximumBytes) - options.bytes.count

    var writer = DNSWriter(bytes: [UInt8](repeating: 0, count: Self.headerBytes))
    let questions = questions.prefix(1)
    for question in questions {
      writer.write(question.name)
      writer.write(question.type.rawValue, question.recordClass)
    }
    var counts: [UInt16] = [0, 0, 0]
    var flags = flags
    sections: for (section, records) in [answers, authorities, additionals.filter { $0.type != .opt }].enumerated() {
      for record in records {
        let before = writer.bytes.count
        writer.write(record)
        guard writer.bytes.count <= room else {
          writer.bytes.removeLast(writer.bytes.count - before)
          if section < 2 { flags.insert(.truncated) }
          break sections
        }
        counts[section] += 1
      }
    }

    var header = DNSWriter()
    header.write(id, flags.rawValue | UInt16(opcode & 0xF) << 11 | UInt16(code & 0xF))
    header.write(UInt16(questions.count), counts[0], counts[1], counts[2] + (option == nil ? 0 : 1))
    return header.bytes + writer.bytes.dropFirst(Self.headerBytes) + options.bytes
  }
}

private struct DNSWriter {
  var bytes: [UInt8] = []
  /// Where each name and each of its endings has been written.
  var offsets: [ArraySlice<[UInt8]>: UInt16] = [:]

  mutating func write(_ words: UInt16...) {
    for word in words { bytes += [UInt8(word >> 8), UInt8(word & 0xFF)] }
  }

  mutating func write(number: UInt32) { write(UInt16(number >> 16), UInt16(number & 0xFFFF)) }

  mutating func write(_ name: DNSName, compresses: Bool = true) {
    for (index, label) in name.labels.enumerated() {
      let ending = name.labels[index...]
      if compresses, let offset = offsets[ending] { return write(0xC000 | offset) }
      if bytes.count < 0x4000 { offsets[ending] = UInt16(bytes.count) }
      bytes += [UInt8(label.count)] + label
    }
    bytes.append(0)
  }

  mutating func write(_ record: DNSRecord) {
    write(record.name)
    write(record.type.rawValue, record.recordClass)
    write(number: record.timeToLive)
    write(0)
    let start = bytes.count
    switch record.content {
    case .address(let data), .other(_, let data): bytes += data
    case .alias(let name): write(name)
    case .service(let priority, let weight, let port, let target):
      write(priority, weight, port)
      // RFC 2782 forbids compression here.
      write(target, compresses: false)
    case .authority(let server, let mailbox, let numbers):
      write(server)
      write(mailbox)
      for number in numbers { write(number: number) }
    }
    let length = UInt16(clamping: bytes.count - start)
    (bytes[start - 2], bytes[start - 1]) = (UInt8(length >> 8), UInt8(length & 0xFF))
  }
}
