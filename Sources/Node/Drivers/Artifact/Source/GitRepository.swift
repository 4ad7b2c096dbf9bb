internal import BaseEncoding

/// A `git::` source with its options.
struct GitRepository: Equatable, Sendable {
  /// What is cloned; a `file://` URL for a repository of this host.
  let url: String
  /// The path of a repository of this host.
  let hostPath: String?
  /// Branch, tag or commit; nil for the default branch.
  let ref: String?
  /// How many commits are fetched; nil for all.
  let depth: Int?
  /// A private key for SSH, as its file has it.
  let sshKey: [UInt8]?

  /// - Throws: `.invalid` for a scheme or an option that cannot be used.
  init(_ address: SourceAddress, options: [String: String], _ what: String) throws(ArtifactError) {
    try ArtifactSource.refuse(options, except: ["ref", "depth", "sshkey"], what)
    guard ["https", "http", "ssh", "git", "file"].contains(address.scheme), !address.host.hasPrefix("-") else {
      throw ArtifactError(.invalid, "\(what): write the repository as an https, http, ssh, git or file URL")
    }
    url = "\(address.scheme)://\(address.authority)\(address.path.escapedForURL)"
    hostPath = address.scheme == "file" ? address.path.percentDecoded : nil
    let given = options.filter { !$0.value.isEmpty }
    ref = given["ref"]
    guard ref?.utf8.first != UInt8(ascii: "-") else {
      throw ArtifactError(
        .invalid, "\(what): the option ref must name a branch, tag or commit and not begin with \"-\"")
    }
    guard let count = Int32(given["depth"] ?? "0") else {
      throw ArtifactError(.invalid, "\(what): the option depth must be a number of commits")
    }
    depth = count > 0 ? Int(count) : nil
    guard let encoded = given["sshkey"] else {
      sshKey = nil
      return
    }
    guard let key = try? Base64.decode(encoded.utf8.filter { $0 > 0x20 }) else {
      throw ArtifactError(.invalid, "\(what): the option sshkey must be a private key in base 64 (base64 -w0 FILE)")
    }
    // OpenSSH rejects a key whose last line has no line feed.
    sshKey = key.last == 0x0A ? key : key + [0x0A]
  }
}
