internal import Linux

/// Reads XIDs from the kernel's log. NVML reports them only to a process that has the GPU open at that moment, so it misses
/// those that come while the agent is down or the GPU is released for a reset.
final class KernelLog {
  /// A record such as `4,812,5140900,-;NVRM: Xid (PCI:0000:3b:00 GPU-I:05): 94, pid=7194, …`.
  struct Report: Equatable {
    let sequence: UInt64
    /// The PCI address without its function.
    let slot: String
    let xid: XID
  }

  private static let recordBytes: Int = 8192
  private static let readsPerCall: Int = 100_000

  private let file: FileDescriptor

  init() throws(SystemError) { file = try FileDescriptor.open("/dev/kmsg", [.readOnly, .nonBlocking]) }

  /// The reports since the last call; at first, all that the kernel still has.
  func read() -> [Report] {
    var reports: [Report] = []
    for _ in 0..<Self.readsPerCall {
      do throws(SystemError) {
        let bytes: [UInt8] = try file.read(upTo: Self.recordBytes)
        if bytes.isEmpty { break }
        reports += bytes.split(separator: UInt8(ascii: "\n")).compactMap(Report.init)
      } catch {
        // EPIPE says that records were overwritten, and reading continues with the oldest. EAGAIN is the end.
        if error.errno != .brokenPipe { break }
      }
    }
    return reports
  }
}

extension KernelLog.Report {
  private static let marker: [UInt8] = Array(";NVRM: Xid (".utf8)
  private static let instancePrefix: String = "GPU-I:"
  private static let slotPrefix: String = "PCI:"
  /// Those of facility 0, which the kernel gives to no line that a process writes.
  private static let kernelPriorities: Range<UInt64> = 0..<8

  /// Nil for any other record.
  init?(_ record: ArraySlice<UInt8>) {
    let header: ArraySlice<UInt8> = record.prefix { $0 != UInt8(ascii: ";") }
    guard record.dropFirst(header.count).starts(with: Self.marker) else { return nil }

    let numbers: [UInt64] = String(decoding: header, as: UTF8.self).split(separator: ",").compactMap { UInt64($0) }
    guard numbers.count >= 2, Self.kernelPriorities.contains(numbers[0]) else { return nil }

    let message: String = .init(decoding: record.dropFirst(header.count + Self.marker.count), as: UTF8.self)
    let parts: [Substring] = message.split(separator: ")", maxSplits: 1)
    guard parts.count == 2, let code = Int(parts[1].dropFirst(": ".count).prefix(while: \.isNumber)) else { return nil }

    let place: [Substring] = parts[0].split(separator: " ")
    guard let address = place.first else { return nil }
    let instance: Substring? = place.first { $0.hasPrefix(Self.instancePrefix) }?.dropFirst(Self.instancePrefix.count)

    sequence = numbers[1]
    slot = address.dropFirst(address.hasPrefix(Self.slotPrefix) ? Self.slotPrefix.count : 0).lowercased()
    xid = XID(code: code, gpuInstance: instance.flatMap { Int($0) })
  }
}
