internal import CNghttp2

/// Passes on the frames of an HTTP/2 connection (RFC 9113) for as long as all its requests are for the paths. Header blocks
/// are held back until they have been read.
final class HTTP2Filter: RequestFilter {
  private static let preface: [UInt8] = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
  private static let frameHeadBytes: Int = 9
  private static let longestBlock: Int = 64 << 10
  private static let (headers, continuation): (UInt8, UInt8) = (1, 9)
  private static let (endsHeaders, isPadded, hasPriority): (UInt8, UInt8, UInt8) = (0x4, 0x8, 0x20)

  private let paths: [[UInt8]]
  private let inflater: OpaquePointer
  private var unread: [UInt8] = []
  private var hasPreface: Bool = false
  /// What is left of a frame that is not looked into.
  private var passing: Int = 0
  /// The frames of an unfinished header block, and the block itself.
  private var held: [UInt8] = []
  private var block: [UInt8] = []
  private var blockStream: Int = 0
  /// Blocks of streams up to this one are trailers, which have no path.
  private var lastStream: Int = 0

  init(paths: [String]) throws(Refusal) {
    if let problem = serai_nghttp2_try_load() { throw Refusal(.path, String(cString: problem)) }
    var made: OpaquePointer?
    guard nghttp2_hd_inflate_new(&made) == 0, let made else { throw Refusal(.path, "out of memory") }
    (self.paths, inflater) = (paths.map { Array($0.utf8) }, made)
  }

  deinit { nghttp2_hd_inflate_del(inflater) }

  func admit(_ bytes: [UInt8]) throws(RequestRefusal) -> [UInt8] {
    var rest: ArraySlice<UInt8> = (unread + bytes)[...]
    var admitted: [UInt8] = []
    defer { unread = Array(rest) }
    if !hasPreface {
      guard Self.preface.starts(with: rest.prefix(Self.preface.count)) else { throw malformed }
      if rest.count < Self.preface.count { return [] }
      (hasPreface, admitted, rest) = (true, Self.preface, rest.dropFirst(Self.preface.count))
    }
    while true {
      let passed: ArraySlice<UInt8> = rest.prefix(passing)
      admitted += passed
      (passing, rest) = (passing - passed.count, rest.dropFirst(passed.count))
      guard rest.count >= Self.frameHeadBytes else { return admitted }
      let head = Array(rest.prefix(Self.frameHeadBytes))
      let size: Int = Self.frameHeadBytes + Self.number(head[0..<3])
      guard (head[3] == Self.continuation) == !held.isEmpty else { throw malformed }
      guard head[3] == Self.headers || head[3] == Self.continuation else {
        passing = size
        continue
      }
      guard held.count + size <= Self.longestBlock else { throw RequestRefusal(detail: "the headers are too long") }
      guard rest.count >= size else { return admitted }
      admitted += try hold(Array(rest.prefix(size)))
      rest = rest.dropFirst(size)
    }
  }

  private var malformed: RequestRefusal { RequestRefusal(detail: "it is no HTTP/2 request") }

  private static func number(_ bytes: ArraySlice<UInt8>) -> Int { bytes.reduce(0) { $0 << 8 | Int($1) } }

  /// - Returns: all frames of the block if this is its last one.
  private func hold(_ frame: [UInt8]) throws(RequestRefusal) -> [UInt8] {
    let (flags, stream): (UInt8, Int) = (frame[4], Self.number(frame[5..<9]) & 0x7fff_ffff)
    var fragment: ArraySlice<UInt8> = frame.dropFirst(Self.frameHeadBytes)
    if frame[3] == Self.headers {
      blockStream = stream
      let padding = flags & Self.isPadded == 0 ? 0 : Int(fragment.popFirst() ?? .max)
      let priority: Int = flags & Self.hasPriority == 0 ? 0 : 5
      guard fragment.count >= padding + priority else { throw malformed }
      fragment = fragment.dropFirst(priority).dropLast(padding)
    }
    guard stream == blockStream else { throw malformed }
    held += frame
    block += fragment
    if flags & Self.endsHeaders == 0 { return [] }
    defer { (held, block) = ([], []) }
    let named: [[UInt8]] = try pathsOfBlock()
    guard named.count == 1 || named.isEmpty && stream <= lastStream else { throw malformed }
    if let path = named.first, !paths.contains(path) {
      throw RequestRefusal(detail: "\(String(decoding: path.prefix(200), as: UTF8.self)) is not exposed")
    }
    lastStream = max(lastStream, stream)
    return held
  }

  private func pathsOfBlock() throws(RequestRefusal) -> [[UInt8]] {
    // A decoded field may point into the input, which must therefore stay where it is.
    let found: [[UInt8]]? = block.withUnsafeBufferPointer { input in
      var found: [[UInt8]] = []
      var offset: Int = 0
      while true {
        var (field, flags): (nghttp2_nv, Int32) = (nghttp2_nv(), 0)
        let start: UnsafePointer<UInt8>? = input.baseAddress?.advanced(by: offset)
        let used: Int = nghttp2_hd_inflate_hd2(inflater, &field, &flags, start, input.count - offset, 1)
        if used < 0 || used == 0 && flags == 0 { return nil }
        offset += used
        if UInt32(flags) & NGHTTP2_HD_INFLATE_EMIT.rawValue != 0,
          UnsafeBufferPointer(start: field.name, count: field.namelen).elementsEqual(":path".utf8)
        {
          let value = UnsafeBufferPointer(start: field.value, count: field.valuelen)
          found.append(Array(value.prefix { $0 != UInt8(ascii: "?") }))
          if found.count > 1 { return nil }
        }
        if UInt32(flags) & NGHTTP2_HD_INFLATE_FINAL.rawValue != 0 {
          return nghttp2_hd_inflate_end_headers(inflater) == 0 ? found : nil
        }
      }
    }
    guard let found else { throw malformed }
    return found
  }
}
