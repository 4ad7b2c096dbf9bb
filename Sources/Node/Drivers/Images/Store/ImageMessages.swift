public import Codec

/// An element of the answer to `GET /v1/client/images`.
public struct ImageSummary: Record {
  /// `sha256:…`.
  public var id: String = ""
  /// The references under which it was pulled or loaded.
  public var names: [String] = []
  /// The size of its files, those of shared layers included.
  public var bytes: Int64 = 0
  /// The number of its layers.
  public var layers: Int = 0
  /// The holders of its leases: `<allocation id>/<task>`.
  public var holders: [String] = []
  /// When it was last pulled, leased or released.
  public var lastUsed: Timestamp = Timestamp(nanoseconds: 0)
  /// Whether an operator loaded it, so that it is never collected.
  public var isLoaded: Bool = false

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "Names", &names, .emptyCollection)
    v.field(3, "Size", &bytes)
    v.field(4, "Layers", &layers)
    v.field(5, "UsedBy", &holders, .emptyCollection)
    v.field(6, "LastUsed", &lastUsed)
    v.field(7, "Loaded", &isLoaded)
  }

  /// Every field at its default: zero, empty or absent.
  public init() {}
}

/// What a garbage collection removed: the answer to `PUT /v1/client/images/prune`.
public struct RemovedImages: Record {
  /// The images.
  public var images: [ImageSummary] = []
  /// The size of the layers that no other image needed.
  public var bytes: Int64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Images", &images, .emptyCollection)
    v.field(2, "Size", &bytes)
  }
}

/// The body of `PUT /v1/client/images/pull`.
public struct ImagePullOrder: Record {
  /// The image's reference.
  public var image: String = ""
  /// Empty for the node's credentials.
  public var username: String = ""
  /// The user's password or token.
  public var password: String = ""
  /// Zero for five minutes.
  public var timeout: Nanoseconds = .zero

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Image", &image)
    v.field(2, "Username", &username)
    v.field(3, "Password", &password)
    v.field(4, "Timeout", &timeout)
  }

  /// The pull that it asks for, which always consults the registry.
  public func request() throws(ImageError) -> PullRequest {
    guard timeout >= .zero else { throw ImageError(.invalid, "the timeout must not be negative") }
    var request = PullRequest(try ImageReference(parsing: image))
    request.policy = .always
    request.credentials = RegistryCredentials(username: username, password: password)
    if timeout > .zero { request.timeout = .nanoseconds(timeout.count) }
    return request
  }
}

/// One line of the answer to `PUT /v1/client/images/pull`. The last has the image or an error.
public struct ImagePullUpdate: Record {
  /// How far the download is.
  public var progress: String = ""
  /// The pulled image.
  public var image: ImageSummary?
  /// Why the pull failed.
  public var error: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Progress", &progress, .omitEmpty)
    v.field(2, "Image", &image, .omitEmpty)
    v.field(3, "Error", &error, .omitEmpty)
  }
}

/// The body of `PUT /v1/client/images/import-volume`.
public struct VolumeImportOrder: Record {
  /// The named volume.
  public var name: String = ""
  /// A directory of the node; empty for Docker's volume of that name.
  public var source: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Source", &source)
  }
}
