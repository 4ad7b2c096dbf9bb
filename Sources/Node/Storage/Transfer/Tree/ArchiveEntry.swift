internal import Codec
internal import FileTrees

/// One message of a transfer.
struct ArchiveEntry: Record {
  enum Kind: Int {
    /// A file that replaces whatever has its name.
    case file = 1
    case directory = 2
    case link = 3
    /// Everything was sent: a stream that ends without one was cut off.
    case end = 4
    // 5 is retired.
    /// Begins a stream. The sender's has the key of the checksums, the receiver's the places that it takes.
    case hello = 6
    /// Another name for the earlier file `link`.
    case hardLink = 7
    case pipe = 8
    /// A file that the receiver has. Only what differs follows.
    case patch = 9
    /// Bytes of the last file at `offset`, with their checksums.
    case data = 10
    /// The last file has a hole of `size` bytes at `offset`.
    case hole = 11
    /// The receiver has something that the sender lacks.
    case removal = 12
    /// The checksums of what the receiver has of the last file at `offset`.
    case checksums = 13
    /// A socket or a device, which is not copied.
    case other = 14
    /// In the place of the receiver's listing: its tree is as the sender's `lastPass` has left it.
    case unchanged = 15
  }

  struct Attribute: Record {
    private var text: String = ""
    /// The name where that is no text.
    private var exactName: Blob = .init()
    private(set) var value: Blob = .init()

    var name: [UInt8] { exactName.bytes.isEmpty ? Array(text.utf8) : exactName.bytes }

    init() {}

    init(_ attribute: ExtendedAttribute) {
      text = String(validating: attribute.name, as: UTF8.self) ?? ""
      if text.isEmpty { exactName = Blob(attribute.name) }
      value = Blob(attribute.value)
    }

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Name", &text)
      v.field(2, "Value", &value)
      v.field(3, "ExactName", &exactName)
    }
  }

  private var code: Int = 0
  private var path: String = ""
  private var target: String = ""
  /// `path` and `target` where those are no text: names need not be UTF-8.
  private var exactPath: Blob = .init()
  private var exactTarget: Blob = .init()

  /// As the task sees them, which is also how they are on disk.
  var permissions: Int = 0
  var uid: Int = 0
  var gid: Int = 0
  /// Nanoseconds since 1970.
  var modified: Int64 = 0
  var size: Int64 = 0
  var offset: Int64 = 0
  var content: Blob = .init()
  var checksums: Blob = .init()
  var attributes: [Attribute] = []

  /// In the sender's `hello`: the ids of this pass if it will remember that, and of the one that it remembers. Otherwise 0.
  var pass: Int64 = 0
  var lastPass: Int64 = 0
  /// Of a file in a `SenderMemory`.
  var stamp: FileStamp?

  init() {}

  init(_ kind: Kind, _ place: TreePath = .init("")) {
    self.kind = kind
    self.place = place
  }

  /// Lists the piece of the last file at `offset`.
  init(checksums: [UInt8], at offset: Int64) {
    self.init(.checksums)
    self.offset = offset
    self.checksums = Blob(checksums)
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Path", &path)
    v.field(2, "Kind", &code)
    v.field(3, "Permissions", &permissions)
    v.field(4, "UID", &uid)
    v.field(5, "GID", &gid)
    v.field(6, "Modified", &modified)
    v.field(7, "Size", &size)
    v.field(8, "Target", &target)
    v.field(9, "Content", &content)
    v.field(10, "ExactPath", &exactPath)
    v.field(11, "ExactTarget", &exactTarget)
    v.field(12, "Offset", &offset)
    v.field(13, "Checksums", &checksums)
    v.field(14, "Attributes", &attributes)
    v.field(15, "Pass", &pass)
    v.field(16, "LastPass", &lastPass)
    v.field(17, "Stamp", &stamp)
  }

  /// Nil for one that this version does not know.
  var kind: Kind? {
    get { Kind(rawValue: code) }
    set { code = newValue?.rawValue ?? 0 }
  }

  /// Where it lies in its tree.
  var place: TreePath {
    get { exactPath.bytes.isEmpty ? TreePath(path) : TreePath(bytes: exactPath.bytes) }
    set { (path, exactPath) = Self.fields(for: newValue) }
  }

  /// What a link says.
  var link: TreePath {
    get { exactTarget.bytes.isEmpty ? TreePath(target) : TreePath(bytes: exactTarget.bytes) }
    set { (target, exactTarget) = Self.fields(for: newValue) }
  }

  private static func fields(for path: TreePath) -> (String, Blob) {
    guard let text = String(validating: path.bytes, as: UTF8.self) else { return ("", Blob(path.bytes)) }
    return (text, Blob())
  }
}
