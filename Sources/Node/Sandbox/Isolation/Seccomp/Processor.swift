/// The two ABIs of a processor, as system call filters tell them apart.
struct Processor: Sendable, Equatable {
  /// AUDIT_ARCH_* of 64-bit programs, which is also libseccomp's SCMP_ARCH_*.
  let own: UInt32
  /// The same of 32-bit programs.
  let foreign: UInt32
  /// The number of their socket(2).
  let foreignSocket: UInt32
  /// That of their socketcall(2), if they have one.
  let foreignSocketCall: UInt32?
  /// SCMP_ARCH_X32, whose calls come as `own` with numbers from 2^30 on.
  let x32: UInt32?

  static let amd64: Processor = Processor(
    own: 0xc000_003e, foreign: 0x4000_0003, foreignSocket: 359, foreignSocketCall: 102, x32: 0x4000_003e)
  static let arm64: Processor = Processor(
    own: 0xc000_00b7, foreign: 0x4000_0028, foreignSocket: 281, foreignSocketCall: nil, x32: nil)

  #if arch(x86_64)
    static let host: Processor = amd64
  #elseif arch(arm64)
    static let host: Processor = arm64
  #else
    #error("seccomp filters need this processor's AUDIT_ARCH values")
  #endif
}
