internal import Isolation
internal import Linux
internal import Net

/// A named volume of the `local` driver that is a file system of its own, given by the options `type`, `device` and `o`.
///
/// `o` and `device` may hold passwords, so no message quotes them. The agent makes the mount and hands it over: it is
/// attached nowhere on the host, reaches its server through the host's network, and its options are in no record.
struct VolumeFileSystem: Equatable, Sendable {
  var name: String
  var type: String
  var device: String
  /// The entries of `o` that the file system itself reads.
  var options: [String] = []
  var attributes: MountAttributes = []
  var isBind: Bool = false

  /// Flags of mount(8) that every volume has or lacks anyway, or that only spare some writes.
  private static let ignoredFlags: Set<String> = [
    "", "_netdev", "async", "atime", "defaults", "dev", "diratime", "exec", "noatime", "nodev", "nodiratime", "nomand",
    "norelatime", "nostrictatime", "nosuid", "private", "relatime", "rprivate", "rw", "strictatime", "suid",
  ]

  /// Reads `driver_config.options`; nil without any.
  init?(name: String, options given: [String: String], _ decoder: inout ConfigDecoder) {
    if given.isEmpty { return nil }
    (self.name, type, device) = (name, given["type"] ?? "", given["device"] ?? "")
    for key in given.keys.sorted() where !["device", "o", "type"].contains(key) {
      decoder.refuse("options.\(key) is not supported: the local driver has type, device and o")
    }
    for entry in Self.entries(of: given["o"] ?? "") where !Self.ignoredFlags.contains(entry) {
      switch entry {
      case "bind", "rbind": isBind = true
      case "noexec": attributes.insert(.noExecute)
      case "ro": attributes.insert(.readOnly)
      default: options.append(entry)
      }
    }
    if type.isEmpty || device.isEmpty {
      decoder.refuse("options needs both type and device")
    } else if isBind {
      if !device.isAbsolutePath { decoder.refuse("options.device of a bind must be an absolute path") }
    } else if type == "none" || type == "bind" {
      decoder.refuse("options.type = \"\(type)\" needs o = \"bind\"")
    } else if Mount.kernelFileSystems.contains(type) || type.hasPrefix("fuse") || type == "overlay" {
      // FUSE needs a program, and an overlay could show host paths that no bind does.
      decoder.refuse("options.type = \"\(type)\" cannot be a volume: mount it on the node, and bind its path")
    }
  }

  /// Splits at commas. Two in a row are one that belongs to a password, as CIFS has it.
  private static func entries(of text: String) -> [String] {
    var entries: [String] = []
    var parts: ArraySlice<String> = text.utf8.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
      .map { String(decoding: $0, as: UTF8.self) }[...]
    while var entry = parts.popFirst() {
      while entry.hasPrefix("pass"), parts.count > 1, parts.first == "" {
        parts.removeFirst()
        entry += "," + parts.removeFirst()
      }
      entries.append(entry)
    }
    return entries
  }

  /// What the kernel is given. It resolves no names, so the server's is replaced by its address.
  func parameters(resolving resolve: (String) throws(DriverError) -> String) throws(DriverError) -> [(String, String?)]
  {
    let isCIFS: Bool = ["cifs", "smb3"].contains(type)
    let isNFS: Bool = ["nfs", "nfs4"].contains(type)
    var all: [(String, String?)] = [("source", device)]
    var hasAddress: Bool = false
    for option in options {
      let key: String = String(decoding: option.utf8.prefix { $0 != UInt8(ascii: "=") }, as: UTF8.self)
      var value: String? =
        key.utf8.count == option.utf8.count
        ? nil : String(decoding: option.utf8.dropFirst(key.utf8.count + 1), as: UTF8.self)
      if isCIFS || isNFS, ["addr", "ip"].contains(key), let host = value {
        (value, hasAddress) = (try resolve(host), true)
      }
      all.append((key, value))
    }
    // `//server/share` or `server:/export`.
    let server: Substring = isCIFS ? device.pathSegments.first ?? "" : device.split(separator: ":/").first ?? ""
    if !hasAddress, isCIFS || (isNFS && !device.hasPrefix(":")) { all.append(("addr", try resolve(String(server)))) }
    return all + (attributes.contains(.readOnly) ? [("ro", nil)] : [])
  }

  /// Makes the mount, detached. Blocks.
  func open() throws(DriverError) -> OpenFile {
    func failure(_ text: String) -> DriverError {
      DriverError(.system, "mount the volume \"\(name)\" of type \(type): \(text)")
    }
    let all: [(String, String?)] = try parameters { host throws(DriverError) in
      guard let address = (try? SocketAddress.resolve(host.filter { $0 != "[" && $0 != "]" }, port: 0))?.first else {
        throw failure("the name of its server cannot be resolved: check device, and addr in o")
      }
      return address.host
    }
    do throws(SystemError) {
      return OpenFile(try DetachedMount.create(type: type, options: all, attributes: []).intoDescriptor())
    } catch {
      if error.operation == "fsopen" {
        throw failure("\(error.errno): this node's kernel must have that file system, or its module")
      }
      let refused: Int? = all.firstIndex { key, value in
        error.object == "\(type): \(key)" + (value.map { "=" + $0 } ?? "")
      }
      guard let refused, refused > 0 else {
        throw failure("\(error.errno): check device and o; the node's kernel log may say more")
      }
      // An option after a password may be a part of it.
      let isSafe: Bool = !all[..<refused].contains { $0.0.hasPrefix("pass") }
      let option: String = isSafe ? "the option \(all[refused].0)" : "an option after the password"
      throw failure("\(error.errno): the kernel refuses \(option) in o")
    }
  }
}
