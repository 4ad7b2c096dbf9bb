internal import CLinux

/// A process that builds what this one is to live in, while this one may be confined already: it shares memory,
/// descriptors and namespaces with it, and has the credentials and system call filters that this one had when it was
/// made.
///
/// Only one of both runs Swift code at a time.
public final class RootBuilder {
  private let builder: OpaquePointer
  private let work: Unmanaged<Work>

  private final class Work {
    let run: () -> Void
    init(_ run: @escaping () -> Void) { self.run = run }
  }

  /// Makes the process, which waits.
  ///
  /// - Parameter build: leaves the old root mounted over its working directory, see
  ///   `MountTree.pivotToWorkingDirectory`.
  public init(_ build: @escaping () -> Void) throws(SystemError) {
    let work = Unmanaged.passRetained(Work(build))
    var error: Int32 = 0
    let builder = serai_builder_start(
      512 << 10, { context in context.map { Unmanaged<Work>.fromOpaque($0).takeUnretainedValue().run() } },
      work.toOpaque(), &error)
    guard let builder else {
      work.release()
      throw SystemError("clone", "builder of the root", Errno(rawValue: -error))
    }
    self.builder = builder
    self.work = work
  }

  /// Lets it build, and waits; false when it has ended before it was ready. This process then has a table of
  /// descriptors of its own, as after `CurrentProcess.renewDescriptors`.
  public func build() -> Bool { serai_builder_work(builder) == 1 }

  /// Waits until it has detached the old root, which takes the kernel a while, and has ended. To be called once, after
  /// `build`.
  public func finish() throws(SystemError) {
    let result = serai_builder_finish(builder)
    work.release()
    try check(result, "umount2", "old root")
  }
}
