internal import CWebUI
internal import Linux

/// Where the bundled files of the UI come from.
public struct UIFiles: Sendable {
  /// Finds a file by its path below `/ui/`. The result says whether the bytes are in gzip format.
  let find: @Sendable (_ name: String, _ acceptsGzip: Bool) -> (bytes: [UInt8], isCompressed: Bool)?

  /// The files that are compiled into this program.
  public static let embedded = UIFiles { name, acceptsGzip in
    guard let file = serai_ui_find(name)?.pointee else { return nil }
    let bytes =
      acceptsGzip
      ? UnsafeRawBufferPointer(start: file.compressed, count: file.compressed_size)
      : UnsafeRawBufferPointer(start: file.bytes, count: file.size)
    return (Array(bytes), acceptsGzip)
  }

  /// The files of a directory, read at each request. For working on the UI without linking the agent again.
  public static func directory(_ path: String) -> UIFiles {
    UIFiles { name, _ in
      guard !name.split(separator: "/").contains(".."), let bytes = try? Files.read(path + "/" + name) else {
        return nil
      }
      return (bytes, false)
    }
  }
}
