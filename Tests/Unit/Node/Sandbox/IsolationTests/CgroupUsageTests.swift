import Glibc
import Isolation
import Linux
import Testing

/// What is read again and again, limits that few hosts have, and groups of the host's.
extension CgroupTests {
  private static let cpu = "usage_usec 1500\nuser_usec 1000\nsystem_usec 500\n"

  @Test func aGroupInWhichNothingHasRunIsNotReadWhole() throws {
    try withTree(["memory", "cpuacct", "pids"]) { base in
      try populate(
        "\(base)/memory/t",
        ["memory.usage_in_bytes": "8192\n", "memory.max_usage_in_bytes": "9000\n", "memory.stat": "total_rss 4096\n"])
      try populate("\(base)/cpuacct/t", ["cpuacct.usage_user": "90\n", "cpuacct.usage_sys": "9\n"])
      try populate("\(base)/pids/t", ["pids.current": "2\n"])
      let driver = CgroupV1(mounts: ["memory": "\(base)/memory", "cpuacct": "\(base)/cpuacct", "pids": "\(base)/pids"])
      let files = try #require(driver.usageFiles("t"))
      let first = try #require(driver.usage(of: files, isThrottled: false))
      #expect(first.memoryRSSBytes == 4096 && first.memoryKernelBytes == 4096 && first.cpuNanoseconds == 99)
      #expect(first.pids == 2 && first.memoryPeakBytes == 9000)
      // Written over, not replaced: the files are open.
      func write(_ name: String, _ text: String) throws {
        try FileDescriptor.open("\(base)/\(name)", [.writeOnly]).writeAll(Array(text.utf8), at: 0)
      }
      try write("pids/t/pids.current", "3\n")
      #expect(driver.usage(of: files, isThrottled: false) == first)
      // One nanosecond of a processor, or one byte of memory: then everything is looked at.
      try write("cpuacct/t/cpuacct.usage_sys", "8\n")
      #expect(driver.usage(of: files, isThrottled: false)?.pids == 3)
      try write("pids/t/pids.current", "4\n")
      try write("memory/t/memory.usage_in_bytes", "8193\n")
      let last = try #require(driver.usage(of: files, isThrottled: false))
      #expect(last.pids == 4 && last.memoryBytes == 8193 && last.cpuNanoseconds == 98)
      #expect(last == driver.usage("t", isThrottled: false))
    }
  }

  @Test func v2UsageIsReadFromOpenFilesToo() throws {
    try withTree([]) { base in
      // As long as on a real host.
      let parts = "anon 100\nfile 200\nkernel 300\n" + (0..<80).map { "name_\($0) \($0)\n" }.joined()
      try populate(
        "\(base)/g",
        [
          "cpu.stat": Self.cpu, "memory.current": "4096\n", "memory.stat": parts, "pids.current": "3\n",
          "io.stat": "8:0 rbytes=10 wbytes=20 rios=1 wios=2 dbytes=0 dios=0\n",
          "memory.events": "max 5\noom 2\noom_kill 1\n",
        ])
      let driver = CgroupV2(mount: base)
      let files = try #require(driver.usageFiles("g"))
      #expect(files.count == 6)
      let first = try #require(driver.usage(of: files, isThrottled: true))
      #expect(first == (try driver.statistics("g")) && first.memoryRSSBytes == 100 && first.ioWriteBytes == 20)
      #expect(first.oomKills == 1 && first.oomEvents == 2)
      try FileDescriptor.open("\(base)/g/pids.current", [.writeOnly]).writeAll(Array("5".utf8), at: 0)
      #expect(driver.usage(of: files, isThrottled: true)?.pids == 3)
      try FileDescriptor.open("\(base)/g/cpu.stat", [.writeOnly]).writeAll(Array("usage_usec 1501".utf8), at: 0)
      #expect(driver.usage(of: files, isThrottled: true)?.pids == 5)
    }
  }

  @Test(arguments: ["cpu.pressure", "memory.pressure", "io.pressure"])
  func waitingIsCountedWhileNothingOfTheGroupRuns(file: String) throws {
    func pressure(_ total: Int) -> String {
      "some avg10=0.00 avg60=0.00 avg300=0.00 total=\(total)\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=7\n"
    }
    try withTree([]) { base in
      try populate("\(base)/g", ["cpu.stat": Self.cpu, "memory.current": "4096\n", file: pressure(10)])
      let driver = CgroupV2(mount: base)
      let files = try #require(driver.usageFiles("g"))
      func waited() throws -> UInt64 {
        let usage = try #require(driver.usage(of: files, isThrottled: false))
        return usage.cpuPressureMicroseconds + usage.memoryPressureMicroseconds + usage.ioPressureMicroseconds
      }

      #expect(try waited() == 10)
      try FileDescriptor.open("\(base)/g/\(file)", [.writeOnly]).writeAll(Array(pressure(2000).utf8), at: 0)
      #expect(try waited() == 2000)
    }
  }

  /// Directories stand for files that can be opened but not read, and the kernel's memory is told in parts, as before Linux 5.18.
  @Test func aGroupIsGoneOnlyWhenItsFirstFileCannotBeRead() throws {
    try withTree(["g/cpu.pressure", "gone/cpu.stat"]) { base in
      try populate(
        "\(base)/g",
        ["cpu.stat": Self.cpu, "memory.current": "4096\n", "memory.stat": "kernel_stack 1\npagetables 2\nslab 4\n"])
      let driver = CgroupV2(mount: base)
      let usage = driver.usage(of: try #require(driver.usageFiles("g")), isThrottled: false)
      #expect(usage?.memoryBytes == 4096 && usage?.memoryKernelBytes == 7)
      #expect(driver.usage(of: try #require(driver.usageFiles("gone")), isThrottled: false) == nil)
    }
  }

  @Test func v1WeightsAndHugePagesAreWrittenInItsUnits() throws {
    try withTree(["blkio", "hugetlb"]) { base in
      let driver = CgroupV1(mounts: ["blkio": "\(base)/blkio", "hugetlb": "\(base)/hugetlb"])
      try populate("\(base)/blkio/t", ["blkio.bfq.weight": ""])
      try populate("\(base)/hugetlb/t", ["hugetlb.2MB.limit_in_bytes": "", "hugetlb.1GB.limit_in_bytes": ""])
      var limits = CgroupLimits()
      limits.devices = nil
      limits.ioWeight = 150
      limits.hugePages = [HugePageLimit(size: "2MB", bytes: 4 << 20), HugePageLimit(size: "1GB", bytes: 0)]
      #expect(driver.unavailable(in: "t").keys.allSatisfy { !["ioWeight", "hugePages"].contains($0) })
      try driver.ensure("t", limits: limits)
      #expect(try text("\(base)/blkio/t/blkio.bfq.weight") == "150")
      #expect(try text("\(base)/hugetlb/t/hugetlb.2MB.limit_in_bytes") == "\(4 << 20)")
      #expect(try text("\(base)/hugetlb/t/hugetlb.1GB.limit_in_bytes") == "0")
      // Without a disk scheduler that knows weights there is no such file.
      #expect(driver.unavailable(in: "other")["ioWeight"]?.contains("BFQ") == true)
    }
  }

  /// Below a group of the host's that passes memory on, but not pids.
  @Test func whatAGroupOfTheHostDoesNotPassOnIsNotLimitedBelowIt() throws {
    try withTree(["host/t"]) { base in
      try populate("\(base)/host", ["cgroup.subtree_control": "memory\n", "cgroup.procs": ""])
      let driver = CgroupV2(mount: base)
      try populate("\(base)/host/t", ["memory.max": ""])
      var limits = CgroupLimits()
      limits.devices = nil
      limits.memoryBytes = 64 << 20
      limits.cpus = "0"
      #expect(throws: SystemError.self) { try driver.ensure("host/t", limits: limits) }
      let left = limits.without(driver.unavailable(in: "host").keys)
      #expect(left.pids == nil && left.cpus == nil && left.memoryBytes == 64 << 20)
      try driver.ensure("host/t", limits: left)
      #expect(try text("\(base)/host/t/memory.max") == "\(64 << 20)")
    }
  }

  @Test func groupsOfTheHostAreFoundOrRefusedWithTheReason() throws {
    try withTree([]) { base in
      for group in ["pids/custom/x", "freezer/custom", "memory/custom"] {
        try populate("\(base)/\(group)", ["cgroup.procs": "", "tasks": ""])
      }
      let mounts = Dictionary(uniqueKeysWithValues: ["pids", "freezer", "memory"].map { ($0, "\(base)/\($0)") })
      let v1 = CgroupV1(mounts: mounts)
      let found = try v1.resolve(.controllers(["pids": "custom/x", "memory": "\(base)/memory/custom"]))
      #expect(found == .controllers(["pids": "custom/x", "memory": "custom"]))
      try v1.attachSelf(to: found)
      #expect(try text("\(base)/pids/custom/x/tasks") == "0" && text("\(base)/memory/custom/tasks") == "0")
      #expect(try text("\(base)/freezer/custom/tasks") == "")
      let v2 = CgroupV2(mount: "\(base)/memory")
      #expect(try v2.resolve(.below("/custom")) == .below("custom"))

      func refusal(_ driver: any CgroupDriver, _ override: CgroupOverride) -> String {
        do throws(SandboxError) {
          _ = try driver.resolve(override)
          return ""
        } catch {
          return "\(error)"
        }
      }
      #expect(refusal(v1, .controllers(["freezer": "custom"])).contains("leave it out"))
      #expect(refusal(v1, .controllers(["rdma": "custom"])).contains("no such controller"))
      #expect(refusal(v1, .controllers(["pids": "none"])).contains("make it before"))
      #expect(refusal(v1, .below("custom")).contains("cgroup_v1_override"))
      #expect(refusal(v2, .controllers(["memory": "custom"])).contains("cgroup_v2_override"))
      for path in ["", "/", "../pids/custom/x", "custom/../../pids", "\(base)/memory"] {
        #expect(!refusal(v2, .below(path)).isEmpty, "\(path)")
      }
    }
  }
}
