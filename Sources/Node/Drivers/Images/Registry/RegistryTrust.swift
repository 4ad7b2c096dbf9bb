internal import HTTP
internal import Linux

/// Turns a node's certificate files into TLS settings for one registry. Blocks.
enum RegistryTrust {
  /// - Parameter scratch: where the bundle of the system's and the private authorities is written, because libcurl
  ///   takes one file.
  static func tls(
    for endpoint: RegistryEndpoint, _ settings: RegistrySettings, scratch: String
  ) throws -> HTTPClientConfiguration.TLS {
    let directory = "\(settings.certificateDirectory)/\(endpoint.registry)"
    let names = Files.exists(directory) ? try FileDescriptor.open(directory, .directory).entries().map(\.name) : []
    let files = names.sorted().map { "\(directory)/\($0)" }
    var tls = HTTPClientConfiguration.TLS()
    if let certificate = files.first(where: { $0.hasSuffix(".cert") }) {
      tls.certificateFile = certificate
      tls.keyFile = String(certificate.dropLast("cert".count)) + "key"
    }
    let authorities = files.filter { $0.hasSuffix(".crt") } + (settings.caFile.map { [$0] } ?? [])
    guard !authorities.isEmpty else { return tls }
    var bundle: [UInt8] = []
    for path in [HTTPClientConfiguration.TLS.systemBundle].compactMap({ $0 }) + authorities {
      bundle += try Files.read(path) + [0x0A]
    }
    let path = "\(scratch)/\(endpoint.registry).pem"
    try Files.replace(path, with: bundle)
    tls.caFile = path
    return tls
  }
}
