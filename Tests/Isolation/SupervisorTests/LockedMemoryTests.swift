import Glibc
import Isolation
import Linux
import Supervisor
import TestKit
import Testing

/// libibverbs in a task, on the software adapter of the guest.
@Suite(.enabled(if: getenv("SERAI_SOFT_ROCE") != nil, "make test-long NAME=v2 runs it")) struct LockedMemoryTests {
  /// Prints the adapter that sysfs lists, the limit in MiB, and whether it can register 32 MiB and 160 MiB.
  private static let program: String = """
    import mmap, resource
    from ctypes import CDLL, POINTER, byref, c_char, c_char_p, c_size_t, c_void_p
    class Handle(c_void_p): pass
    verbs = CDLL('libibverbs.so.1')
    verbs.ibv_get_device_list.restype = POINTER(Handle)
    verbs.ibv_get_device_name.restype = c_char_p
    verbs.ibv_open_device.restype = verbs.ibv_alloc_pd.restype = verbs.ibv_reg_mr.restype = Handle
    device = verbs.ibv_get_device_list(None)[0]
    domain = verbs.ibv_alloc_pd(verbs.ibv_open_device(device))
    def registers(size, LOCAL_WRITE=1):
        memory = c_char.from_buffer(mmap.mmap(-1, size))
        return bool(verbs.ibv_reg_mr(domain, byref(memory), c_size_t(size), LOCAL_WRITE))
    limit = resource.getrlimit(resource.RLIMIT_MEMLOCK)[0] >> 20
    print(verbs.ibv_get_device_name(device).decode(), limit, registers(32 << 20), registers(160 << 20))
    """

  @Test(arguments: [
    (locks: true, ownNetwork: false, expected: "rxe0 128 True False\n"),
    (locks: true, ownNetwork: true, expected: "rxe0 128 True False\n"),
    (locks: false, ownNetwork: false, expected: "rxe0 8 False False\n"),
  ])
  func aTaskRegistersMemoryUpToItsLimit(locks: Bool, ownNetwork: Bool, expected: String) async throws {
    try await withSupervisor { fixture, client in
      let spec = try fixture.spec("verbs", Command("/usr/bin/python3", arguments: ["-c", Self.program])) {
        $0.userNamespace = UserNamespaceChecks.range
        $0.devices = [DeviceNode("/dev/infiniband/uverbs0")]
        $0.limits.memoryBytes = 128 << 20
        if ownNetwork { $0.namespaces.insert(.network) }
        if locks { $0.allowLockingMemory() }
      }
      _ = try await client.start(spec)
      _ = try await client.exit(of: spec.id)
      #expect(fixture.log("verbs") == expected, "\(fixture.log("verbs", "stderr"))")
    }
  }
}
