internal import HTTP

/// What an `artifact` block's `source` and `options` mean: where the artifact comes from, which part of it is wanted, and
/// how it is unpacked and checked. The notation is that of go-getter's documentation. Pure.
struct ArtifactSource: Equatable, Sendable {
  /// Where an artifact comes from.
  enum Origin: Equatable, Sendable {
    case http(url: String)
    case hostFile(path: String)
    case git(GitRepository)
    case objectStore(ObjectLocation)
  }

  /// How a download is packed.
  enum Packing: Equatable, Sendable {
    case none
    /// A tree: tar, compressed or not, or zip.
    case archive
    /// One compressed file.
    case compressed(Compression)
  }

  /// The formats of single compressed files, by their extension.
  enum Compression: String, CaseIterable, Sendable {
    case gzip = "gz"
    case bzip2 = "bz2"
    case xz
    case zstd = "zst"
  }

  let origin: Origin
  /// Host and path for messages; credentials and the query are left out.
  let label: String
  /// The last component of the path, under which a list of checksums names the download.
  let remoteName: String
  /// The name of the file that is made in the destination, unless the artifact is a tree.
  let fileName: String
  /// Whether it is a single file that neither the URL's path nor an option names.
  let isNameless: Bool
  /// The wanted part of a tree, possibly a pattern; empty for all of it.
  let subdirectory: EntryPath
  let packing: Packing
  /// nil when none is asked for.
  let checksum: Checksum?

  private static let generalOptions: Set<String> = ["checksum", "archive", "filename"]
  private static let archiveEndings: [String] = [
    ".tar.gz", ".tgz", ".tar.bz2", ".tbz2", ".tar.xz", ".txz", ".tar.zst", ".tzst", ".tar", ".zip",
  ]

  /// - Throws: `.invalid` naming what is wrong or not supported.
  init(_ source: String, options: [String: String], mode: ArtifactRequest.Mode = .any) throws(ArtifactError) {
    var address = try SourceAddress(source)
    label = address.host + address.path
    let what = "artifact \(label)"
    if address.getter == "git", mode == .file, address.subdirectory.isEmpty {
      // The file's name follows the repository's.
      var parts = address.path.pieces(between: "/")
      address.subdirectory = parts.popLast()?.percentDecoded ?? ""
      address.path = "/" + parts.joined(separator: "/")
    }
    subdirectory = EntryPath(address.subdirectory)
    let (path, texts) = (address.path.percentDecoded, [source] + options.values)
    guard !subdirectory.leavesRoot, !(texts + [path]).contains(where: { $0.utf8.contains(0) }) else {
      throw ArtifactError(.invalid, "\(what): the part behind // must not contain \"..\", and no part a NUL byte")
    }
    var settings = options
    for item in address.query {
      let (name, value) = Self.nameAndValue(item)
      if settings[name] == nil { settings[name] = value }
    }
    let specific = settings.filter { !Self.generalOptions.contains($0.key) }
    switch (address.getter, address.scheme) {
    case ("http", "http"), ("http", "https"), ("https", "http"), ("https", "https"):
      origin = .http(url: Self.url(address, options: options))
    case ("file", "file") where address.authority.isEmpty: origin = .hostFile(path: path)
    case ("git", _): origin = .git(try GitRepository(address, options: specific, what))
    case ("s3", _), ("gcs", _), ("gs", _): origin = .objectStore(try ObjectLocation(address, options: specific, what))
    default:
      throw ArtifactError(
        .invalid,
        "\(what): \"\(address.getter)\" with \(address.scheme):// is not supported: use http, https, file:///, git::, s3:: "
          + "or gcs::")
    }
    let last = address.path.hasSuffix("/") ? nil : address.path.pieces(between: "/").last
    remoteName = last?.percentDecoded ?? "index.html"
    packing = address.getter == "git" ? .none : Self.packing(of: remoteName, asked: settings["archive"] ?? "")
    var name = remoteName
    if case .compressed(let format) = packing, name.hasSuffix("." + format.rawValue) {
      name.removeLast(format.rawValue.count + 1)
    }
    if let asked = settings["filename"], !asked.isEmpty { name = asked }
    guard EntryPath(name).components == [Array(name.utf8)], name != "..", !name.utf8.contains(0) else {
      throw ArtifactError(.invalid, "\(what): \"\(name)\" is not a file name: set options.filename to one")
    }
    fileName = name
    let isHTTP = if case .http = origin { true } else { false }
    isNameless = isHTTP && address.path.isEmpty && packing != .archive && settings["filename", default: ""].isEmpty
    if let text = settings["checksum"], !text.isEmpty { checksum = try Checksum(text) } else { checksum = nil }
  }

  /// Refuses options that a getter does not act on.
  static func refuse(_ options: [String: String], except known: [String], _ what: String) throws(ArtifactError) {
    guard let name = options.keys.sorted().first(where: { !known.contains($0) }) else { return }
    throw ArtifactError(
      .invalid, "\(what): the option \"\(name)\" is unknown: this source takes \(known.joined(separator: ", "))")
  }

  private static func nameAndValue(_ item: String) -> (name: String, value: String) {
    let (name, value) = item.cut(at: "=") ?? (item, "")
    // In a file name "+" stands for a space. Keys in base 64 are often pasted unencoded, so they keep theirs.
    let isSpaced = name == "filename"
    let text = String(decoding: value.utf8.map { isSpaced && $0 == UInt8(ascii: "+") ? 0x20 : $0 }, as: UTF8.self)
    return (name.percentDecoded, text.percentDecoded)
  }

  /// The URL to request. Options other than the general ones join the query and replace items of the same name.
  private static func url(_ address: SourceAddress, options: [String: String]) -> String {
    let written = address.query.filter { item in
      let name = nameAndValue(item).name
      return !generalOptions.contains(name) && options[name] == nil
    }
    let added = options.filter { !generalOptions.contains($0.key) }.sorted { $0.key < $1.key }
    let query = written.map(\.escapedForURL) + added.map { "\(percentEncoded($0.key))=\(percentEncoded($0.value))" }
    return "\(address.scheme)://\(address.authority)\(address.path.escapedForURL)"
      + (query.isEmpty ? "" : "?" + query.joined(separator: "&"))
  }

  /// - Parameter asked: the option `archive`. A value that names no format, such as "false", turns unpacking off.
  private static func packing(of remoteName: String, asked: String) -> Packing {
    let name = asked.isEmpty ? remoteName : "download." + asked
    if archiveEndings.contains(where: { name.hasSuffix($0) }) { return .archive }
    let format = Compression.allCases.first { name.hasSuffix("." + $0.rawValue) && name != "." + $0.rawValue }
    return format.map { .compressed($0) } ?? .none
  }
}
