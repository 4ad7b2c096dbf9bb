/// What the first bytes of a file say about running it. Pure; the bytes may be anything.
enum ProgramFormat: Equatable {
  /// - `machine`: the header's `e_machine`.
  /// - `loader`: nil for a static program, or if its name is not among the bytes.
  case elf(machine: UInt16, loader: String?)
  /// It begins with `#!`. The interpreter is given without a carriage return.
  case script(interpreter: String, hasCRLF: Bool)
  /// Linux cannot run it.
  case other(Content)

  enum Content: Equatable {
    case empty, scriptAfterByteOrderMark, macOSProgram, windowsProgram, archive, webPage, gitLFSPointer, text, unknown
  }

  /// How much of a file is needed. Linkers put the program headers and the loader's name at the beginning.
  static let headBytes: Int = 16 << 10

  private static let signatures: [(start: [UInt8], content: Content)] = [
    ([0xef, 0xbb, 0xbf] + Array("#!".utf8), .scriptAfterByteOrderMark),
    ([0xcf, 0xfa, 0xed, 0xfe], .macOSProgram),
    ([0xca, 0xfe, 0xba, 0xbe, 0, 0, 0], .macOSProgram),
    ([0x1f, 0x8b], .archive),
    ([0x50, 0x4b, 3, 4], .archive),
    ([0xfd, 0x37, 0x7a, 0x58, 0x5a], .archive),
    ([0x28, 0xb5, 0x2f, 0xfd], .archive),
    (Array("MZ".utf8), .windowsProgram),
    (Array("version https://git-lfs".utf8), .gitLFSPointer),
  ]

  init(head: [UInt8]) {
    if head.starts(with: "#!".utf8) {
      self = Self.script(head)
    } else if let header = ELFHeader(head), let machine = header.machine {
      self = .elf(machine: machine, loader: header.loader)
    } else {
      self = .other(Self.content(head))
    }
  }

  private static func script(_ head: [UInt8]) -> ProgramFormat {
    // The kernel reads no more of the first line (BINPRM_BUF_SIZE).
    let longestLine: Int = 256
    var line: ArraySlice<UInt8> = head.prefix(longestLine).dropFirst(2).prefix { $0 != UInt8(ascii: "\n") }
    let hasCRLF: Bool = line.last == UInt8(ascii: "\r")
    if hasCRLF { line.removeLast() }

    let words: [ArraySlice<UInt8>] = line.split { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: "\t") || $0 == 0 }
    guard let interpreter = words.first else { return .other(.text) }
    return .script(interpreter: String(decoding: interpreter, as: UTF8.self), hasCRLF: hasCRLF)
  }

  private static func content(_ head: [UInt8]) -> Content {
    if head.isEmpty { return .empty }
    if let known = signatures.first(where: { head.starts(with: $0.start) }) { return known.content }
    if head.contains(0) { return .unknown }

    let firstVisible: UInt8? = head.first { $0 > UInt8(ascii: " ") }
    return firstVisible == UInt8(ascii: "<") ? .webPage : .text
  }
}

/// The fields of elf(5) that say where a program can run.
private struct ELFHeader {
  private typealias Field = (offset: Int, size: Int)

  private static let interpreterSegment: Int = 3
  private static let longestLoader: Int = 256

  private let bytes: [UInt8]
  private let is64Bit: Bool
  private let isBigEndian: Bool

  init?(_ bytes: [UInt8]) {
    guard bytes.starts(with: "\u{7f}ELF".utf8), bytes.count > 5 else { return nil }
    self.bytes = bytes
    is64Bit = bytes[4] == 2
    isBigEndian = bytes[5] == 2
  }

  /// `e_machine`.
  var machine: UInt16? { number((18, 2)).flatMap { UInt16(exactly: $0) } }

  /// The path in the segment `PT_INTERP`.
  var loader: String? {
    let tableField: Field = is64Bit ? (32, 8) : (28, 4)
    let entrySizeField: Field = is64Bit ? (54, 2) : (42, 2)
    let countField: Field = is64Bit ? (56, 2) : (44, 2)
    guard let table = number(tableField), let entrySize = number(entrySizeField), let count = number(countField)
    else { return nil }

    for index in 0..<count {
      let entry: Int = table + index * entrySize
      guard let type = number((entry, 4)) else { return nil }
      guard type == Self.interpreterSegment else { continue }

      let contentField: Field = is64Bit ? (entry + 8, 8) : (entry + 4, 4)
      guard let start = number(contentField) else { return nil }
      let text: ArraySlice<UInt8> = bytes.dropFirst(start).prefix(Self.longestLoader)
      return text.firstIndex(of: 0).map { String(decoding: text[..<$0], as: UTF8.self) }
    }
    return nil
  }

  /// Nil beyond the bytes, and for a value of more than 32 bits, so that no sum overflows.
  private func number(_ field: Field) -> Int? {
    let digits: [UInt8] = Array(bytes.dropFirst(field.offset).prefix(field.size))
    guard digits.count == field.size else { return nil }

    let value: UInt64 = (isBigEndian ? digits : digits.reversed()).reduce(0) { $0 << 8 | UInt64($1) }
    return UInt32(exactly: value).map { Int($0) }
  }
}
