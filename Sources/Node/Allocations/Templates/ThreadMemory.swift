internal import Glibc

/// What the calling thread has allocated, by the counters that jemalloc keeps for each thread.
enum ThreadMemory {
  private typealias Control =
    @convention(c) (
      UnsafePointer<CChar>, UnsafeMutableRawPointer?, UnsafeMutablePointer<Int>?, UnsafeMutableRawPointer?, Int
    ) -> Int32

  /// Nil in a program with another allocator.
  private static let control: Control? = dlsym(nil, "mallctl").map { unsafeBitCast($0, to: Control.self) }

  /// Returns a function that tells the bytes allocated minus those freed, or always 0 without jemalloc. It is cheap, and must
  /// be called on this thread only.
  static func meter() -> @Sendable () -> Int {
    guard let allocated = counter("thread.allocatedp"), let freed = counter("thread.deallocatedp") else { return { 0 } }
    return { Int(truncatingIfNeeded: value(at: allocated) &- value(at: freed)) }
  }

  /// The address of a counter.
  private static func counter(_ name: String) -> UInt? {
    var (address, size): (UInt, Int) = (0, MemoryLayout<UInt>.size)
    return control?(name, &address, &size, nil, 0) == 0 ? address : nil
  }

  private static func value(at address: UInt) -> UInt64 { UnsafePointer<UInt64>(bitPattern: address)?.pointee ?? 0 }
}
