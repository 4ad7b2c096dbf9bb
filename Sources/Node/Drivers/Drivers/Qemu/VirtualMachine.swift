internal import Linux
internal import Model

/// The machine that a task describes, and QEMU's command line for it. Pure.
struct VirtualMachine {
  let memoryMB: Int
  let processors: Int
  private let task: TaskStart
  private let config: QemuConfig

  /// The most that QEMU keeps of translated guest code, in MiB. Its own default is 1 GiB.
  private static let translationCacheMB: Int = 64

  init(_ task: TaskStart, _ config: QemuConfig) throws(DriverError) {
    (self.task, self.config) = (task, config)
    let limits: TaskLimits = task.resources
    // With `memory_max`, `memory` is the reservation.
    memoryMB = (limits.memoryReservationBytes > 0 ? limits.memoryReservationBytes : limits.memoryBytes) >> 20
    let share: Int = limits.coreMHz > 0 ? (limits.cpuMHz - 1) / limits.coreMHz + 1 : 1
    processors = min(max(limits.reservedCores > 0 ? limits.reservedCores : share, 1), 255)
    guard memoryMB >= 128 else {
      throw DriverError(
        .configuration,
        "task \"\(task.taskName)\" has \(memoryMB) MiB: a virtual machine needs resources.memory of 128 or more")
    }
  }

  /// The guest's memory and what QEMU needs beside it: its heap, each processor's thread, page tables and translated code.
  var memoryLimitBytes: UInt64 {
    let translation: Int = config.kvm == .required ? 0 : Self.translationCacheMB
    return UInt64(memoryMB + 96 + 8 * processors + memoryMB / 256 + translation) << 20
  }

  /// The job's `args` come last, where QEMU lets them override.
  func arguments() throws(DriverError) -> [String] {
    let flags: Set<String> = Set(config.arguments.map(QemuOptions.flag))
    var all: [String] = ["-machine", "type=" + config.machineType]
    if QemuOptions.accelerators(inArguments: config.arguments + all).isEmpty {
      for accelerator in config.accelerators {
        let isUnbounded: Bool = QemuOptions.name(of: accelerator) == "tcg" && !accelerator.contains("tb-size=")
        all += ["-accel", accelerator + (isUnbounded ? ",tb-size=\(Self.translationCacheMB)" : "")]
      }
    }
    all += ["-name", Self.escaped(config.imagePath.pathSegments.last.map(String.init) ?? task.taskName)]
    all += ["-m", "\(memoryMB)M"]
    if !flags.contains("-smp") { all += ["-smp", String(processors)] }
    all += ["-drive", "file=\(Self.escaped(config.imagePath)),if=\(config.driveInterface),id=image0"]
    all += ["-nographic", "-monitor", "none"]
    // Named, because -nodefaults takes the default one away. Only one device can have the standard streams.
    let usesStreams: Bool = config.arguments.contains { ["stdio", "mon:stdio"].contains(QemuOptions.name(of: $0)) }
    if !flags.contains("-serial") { all += ["-serial", usesStreams ? "none" : "stdio"] }
    if config.pressesPowerButton { all += ["-qmp", "unix:/\(QMPConnection.socketName),server=on,wait=off"] }
    if config.hasGuestAgent {
      all += ["-chardev", "socket,id=qga0,path=/qa.sock,server=on,wait=off", "-device", "virtio-serial"]
      all += ["-device", "virtserialport,chardev=qga0,name=org.qemu.guest_agent.0"]
    }
    let forwards: [String] = try forwards()
    if !forwards.isEmpty {
      all += ["-netdev", (["user,id=ports"] + forwards).joined(separator: ","), "-device", "virtio-net,netdev=ports"]
    }
    return all + config.arguments
  }

  /// QEMU listens where any task would: on the host's port, or in the allocation's own network on the port that is mapped there.
  private func forwards() throws(DriverError) -> [String] {
    let kind: String = task.network.namespacePath == nil ? "HOST" : "ALLOC"
    var all: [String] = []
    for (label, guestPort) in config.portMap.sorted(by: { $0.key < $1.key }) {
      let prefix: String = JobTask.variableName("NOMAD_\(kind)_PORT_\(label)") + "="
      guard
        let port = task.environment.last(where: { $0.hasPrefix(prefix) }).flatMap({ UInt16($0.dropFirst(prefix.count)) }
        )
      else {
        throw DriverError(
          .configuration, "port_map of task \"\(task.taskName)\": add port \"\(label)\" to the group's network block")
      }
      // Nomad ignores port_map for a group's ports, so its users forward them in `args`.
      if config.arguments.contains(where: { $0.contains("hostfwd=") && $0.contains(":\(port)-") }) { continue }
      all += ["tcp", "udp"].map { "hostfwd=\($0)::\(port)-:\(guestPort)" }
    }
    return all
  }

  /// A comma would begin another property.
  private static func escaped(_ value: String) -> String {
    String(decoding: value.utf8.flatMap { $0 == UInt8(ascii: ",") ? [$0, $0] : [$0] }, as: UTF8.self)
  }
}
