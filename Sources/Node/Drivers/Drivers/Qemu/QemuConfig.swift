internal import Codec
internal import Linux
internal import Model

/// What `plugin "qemu"` says beyond the options of all isolated drivers.
struct QemuSettings: Sendable {
  /// Directories of the host that images may be in.
  var imagePaths: [String] = []
  /// The flags that `args` may have; empty for all.
  var allowedFlags: [String] = []
  /// Empty for all.
  var allowedEmulators: [String] = []

  init() {}

  init(_ decoder: inout ConfigDecoder) {
    imagePaths = decoder.strings("image_paths") ?? []
    for path in imagePaths where !path.isAbsolutePath || path.pathSegments.contains("..") {
      decoder.refuse("image_paths: \"\(path)\" must be an absolute path without \"..\"")
    }
    allowedFlags = (decoder.strings("args_allowlist") ?? []).map(QemuOptions.flag)
    allowedEmulators = (decoder.strings("emulators_allowlist") ?? []).map(QemuConfig.architecture)
  }

  func allows(emulator: String) -> Bool { allowedEmulators.isEmpty || allowedEmulators.contains(emulator) }
}

/// The `config` block of a `qemu` task.
struct QemuConfig {
  /// Absolute, as QEMU sees it.
  var imagePath: String
  /// The job has given the path from the root, so it may be one of the host.
  var isImagePathAbsolute: Bool
  /// Each with its properties, such as `tcg,thread=multi`, in the order in which QEMU tries them.
  var accelerators: [String]
  var kvm: QemuOptions.KVMUse
  var driveInterface: String
  var machineType: String
  /// What follows `qemu-system-`.
  var emulator: String
  var arguments: [String]
  /// Guest ports by label.
  var portMap: [String: UInt16] = [:]
  var pressesPowerButton: Bool
  var hasGuestAgent: Bool
  var isolation: IsolationConfig

  static let programPrefix: String = "qemu-system-"
  private static let driveInterfaces: [String] = ["ide", "scsi", "sd", "mtd", "floppy", "pflash", "virtio", "none"]

  /// An emulator may be named with or without `qemu-system-`.
  static func architecture(_ emulator: String) -> String { String(emulator.trimmingPrefix(programPrefix)) }

  init(_ config: JSONObject, _ settings: IsolationSettings) throws(DriverError) {
    var decoder = ConfigDecoder(driver: "qemu", config: config)
    func text(_ key: String, or standard: String) -> String {
      decoder.string(key).flatMap { $0.isEmpty ? nil : $0 } ?? standard
    }
    let image: String = decoder.string("image_path", required: true) ?? ""
    isImagePathAbsolute = image.isAbsolutePath
    // The task's directory is its root. With the slash, QEMU cannot take the name for a protocol such as `nbd:`.
    imagePath = isImagePathAbsolute ? image : "/" + image
    accelerators = text("accelerator", or: "tcg").split(separator: ":").map(String.init)
    if accelerators.isEmpty || !accelerators.allSatisfy({ ["kvm", "tcg"].contains(QemuOptions.name(of: $0)) }) {
      decoder.refuse("accelerator must be \"tcg\", \"kvm\", or \"kvm:tcg\" for KVM where the node has it")
    }
    kvm = QemuOptions.kvmUse(of: config)
    driveInterface = text("drive_interface", or: "ide")
    if !Self.driveInterfaces.contains(driveInterface) {
      decoder.refuse("drive_interface must be one of \(Self.driveInterfaces.joined(separator: ", "))")
    }
    machineType = text("machine_type", or: "pc")
    emulator = Self.architecture(text("emulator", or: "x86_64"))
    arguments = decoder.strings("args") ?? []
    pressesPowerButton = decoder.bool("graceful_shutdown") ?? true
    hasGuestAgent = decoder.bool("guest_agent") ?? false
    for (label, text) in (decoder.map("port_map") ?? [:]).sorted(by: { $0.key < $1.key }) {
      portMap[label] = UInt16(text)
      if portMap[label] ?? 0 == 0 { decoder.refuse("port_map.\(label) must be a port from 1 to 65535") }
    }
    isolation = IsolationConfig(&decoder, settings)
    check(against: settings.qemu, &decoder)
    try decoder.finish()
  }

  private func check(against node: QemuSettings, _ decoder: inout ConfigDecoder) {
    if !node.allows(emulator: emulator) {
      decoder.refuse(
        "emulator \"\(emulator)\" is not in this node's emulators_allowlist (\(node.allowedEmulators.joined(separator: ", ")))"
      )
    }
    for flag in arguments.filter({ $0.hasPrefix("-") }).map(QemuOptions.flag) {
      if flag == "-daemonize" { decoder.refuse("args: with -daemonize the task would end at once") }
      if node.allowedFlags.isEmpty || node.allowedFlags.contains(flag) { continue }
      decoder.refuse(
        "args: \"\(flag)\" is not in this node's args_allowlist (\(node.allowedFlags.joined(separator: ", ")))")
    }
  }
}
