internal import CCurl
internal import Linux
internal import Synchronization

extension HTTPClientConfiguration.TLS {
  /// Each bundle keeps its descriptor, and so its path: libcurl takes equal paths for equal CAs when it reuses a connection.
  private static let bundles: Mutex<[[UInt8]: Int32]> = Mutex([:])

  /// The same settings in a form that the loaded libcurl understands. With GnuTLS it reads every file of a CA directory. With
  /// OpenSSL it reads only those that are named by a hash, so it gets all of them as one file in memory.
  func forLoadedLibrary() throws(HTTPClientError) -> Self {
    guard let caPath, serai_curl_uses_gnutls() == 0 else { return self }
    var merged: Self = self
    do throws(SystemError) {
      var bundle: [UInt8] = []
      if let caFile { bundle = try Files.read(caFile) + [0x0A] }
      for name in try FileDescriptor.open(caPath, .directory).entries().map(\.name).sorted() {
        // Directories and broken links are passed over, as GnuTLS does.
        guard (try? FileStatus.of("\(caPath)/\(name)"))?.kind == .regular else { continue }
        bundle += ((try? Files.read("\(caPath)/\(name)")) ?? []) + [0x0A]
      }
      (merged.caFile, merged.caPath) = ("/proc/self/fd/\(try Self.descriptor(of: bundle))", nil)
    } catch {
      throw HTTPClientError(.tls, "the CA certificates cannot be read: \(error)")
    }
    return merged
  }

  private static func descriptor(of bundle: [UInt8]) throws(SystemError) -> Int32 {
    try bundles.withLock { known throws(SystemError) in
      if let number = known[bundle] { return number }
      let file: FileDescriptor = try FileDescriptor.memory(name: "ca-certificates")
      try file.writeAll(bundle)
      let number: Int32 = file.release()
      known[bundle] = number
      return number
    }
  }
}
