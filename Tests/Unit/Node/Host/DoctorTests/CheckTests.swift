import ClientConfig
import Linux
import TestKit
import Testing

@testable import Doctor

@Suite struct CheckTests {
  @Test(arguments: [
    ("5.14.0-427.el9.x86_64", Finding.Severity.ok), ("6.1.0-18-amd64", .ok), ("10.0", .ok),
    ("5.10.0-33-amd64", .ok), ("5.4.0-150-generic", .fault),
    ("4.19.0", .fault), ("", .fault),
  ]) func kernelVersionsCompareAsNumbers(release: String, severity: Finding.Severity) {
    #expect(KernelChecks.version(release).severity == severity)
  }

  @Test(arguments: [1, 2]) func aHostWithoutTheMemoryControllerIsToldTheKernelArguments(version: Int) {
    let others: [String] = ["cpu", "cpuset", "pids", "devices"]
    #expect(KernelChecks.controllers(others, version: version).fix.contains("cgroup_enable=memory cgroup_memory=1"))
    #expect(!KernelChecks.controllers(["memory"], version: version).fix.contains("cgroup_enable"))
  }

  @Test func landlockIsJudgedByItsVersion() {
    let severities: [Finding.Severity] = [nil, 1, 2, 5, 6].map { FeatureChecks.landlock(version: $0).severity }
    #expect(severities == [.warning, .warning, .note, .note, .ok])
  }

  @Test func securityModulesAreReported() {
    func seLinux(_ enforce: String, _ type: String) -> Finding {
      SecurityModuleChecks.seLinux(enforce: enforce, programLabel: "system_u:object_r:\(type):s0")
    }
    #expect([seLinux("", ""), seLinux("0", "bin_t"), seLinux("1", "bin_t")].map(\.severity) == [.ok, .ok, .note])
    #expect(
      seLinux("1", "bin_t").message.contains("run unconfined") && seLinux("1", "user_home_t").fix.contains("restorecon")
    )
    func appArmor(_ own: String, _ profiles: String) -> Finding.Severity {
      SecurityModuleChecks.appArmor(isEnabled: true, ownProfile: own, profiles: profiles).severity
    }
    #expect(appArmor("unconfined", "man (complain)") == .ok)
    #expect(appArmor("unconfined", "man (complain)\n/usr/sbin/mysqld (enforce)") == .note)
    #expect(appArmor("docker-default (enforce)", "") == .warning)
  }

  @Test func aFirewallIsNamedWithThePortsThatItCloses() {
    func firewall(_ ufw: String, firewalld: Bool = false) -> Finding {
      FirewallChecks.firewall(ufwConfiguration: ufw, hasFirewalld: firewalld, ports: [4646, 4647])
    }
    #expect(firewall("# ENABLED=yes\nENABLED=no").severity == .ok)
    #expect(firewall("ENABLED=yes").fix.contains("ufw allow") && firewall("ENABLED=yes").message.contains("4646, 4647"))
    #expect(firewall("", firewalld: true).fix.contains("firewall-cmd"))
  }

  @Test func aMissingControllerIsNamed() {
    let withoutMemory = KernelChecks.controllers(["cpu", "cpuset", "pids"], version: 2)
    #expect(withoutMemory.severity == .fault && withoutMemory.message.hasSuffix(": memory"))
    #expect(KernelChecks.controllers(["cpu", "memory", "pids"], version: 2).severity == .warning)
    #expect(KernelChecks.controllers(["cpu", "cpuset", "memory", "pids"], version: 2).severity == .ok)
    #expect(KernelChecks.controllers(["cpu", "cpuset", "memory", "pids"], version: 1).severity == .fault)
  }

  @Test(arguments: [
    ("32768\t60999", "", 0), ("32000\t60999", "", 1), ("1024\t65535", "", 12001), ("1024\t65535", "20000-32000", 0),
    ("1024\t65535", "8080,20000-31990,31995", 9),
  ]) func ephemeralPortsOverlapUnlessReserved(range: String, reserved: String, shared: Int) {
    let finding = NetworkChecks.ephemeralPorts(range: range, reserved: reserved, dynamic: (20000, 32000))
    #expect(finding.severity == (shared == 0 ? .ok : .warning))
    #expect(
      shared == 0
        || finding.message.hasPrefix("\(shared) ") && finding.fix.contains(reserved + (reserved.isEmpty ? "=" : ",")))
  }

  @Test func aFullDiskIsAFaultAndOneAboveTheCollectionThresholdAWarning() {
    func severity(freeMiB: UInt64, inodesFree: UInt64 = 900, isClient: Bool = true) -> Finding.Severity {
      HostChecks.space(
        of: "/", bytes: (freeMiB << 20, 100 << 30), inodes: (inodesFree, 1000), collection: isClient ? .init() : nil
      ).severity
    }
    #expect(severity(freeMiB: 50_000) == .ok)
    #expect(severity(freeMiB: 10_000) == .warning)
    #expect(severity(freeMiB: 10_000, isClient: false) == .ok)
    #expect(severity(freeMiB: 100) == .fault)
    #expect(severity(freeMiB: 50_000, inodesFree: 0) == .fault)
  }

  @Test func clockAndGPUs() {
    #expect(HostChecks.clock(seconds: 86400, isSynchronized: true).severity == .fault)
    #expect(HostChecks.clock(seconds: 1_800_000_000, isSynchronized: false).severity == .warning)
    #expect(HostChecks.clock(seconds: 1_800_000_000, isSynchronized: true).severity == .ok)
    #expect(SoftwareChecks.gpus(count: 0, hasDriver: false, libraryFailure: nil).severity == .ok)
    #expect(SoftwareChecks.gpus(count: 2, hasDriver: false, libraryFailure: nil).fix.contains("modprobe nvidia"))
    #expect(SoftwareChecks.gpus(count: 2, hasDriver: true, libraryFailure: "missing").fix.contains("NVML"))
  }

  @Test func everyLibraryThatAShimLoadsIsCheckedAndPackaged() throws {
    let root = Programs.packageFolder
    var loaded: Set<String> = []
    for shim in names(in: root + "/CShims") where shim != "CNVML" {
      for file in names(in: "\(root)/CShims/\(shim)") where file.hasSuffix(".c") {
        let texts = try Files.readText("\(root)/CShims/\(shim)/\(file)").split(separator: "\"")
        loaded.formUnion(
          texts.filter { $0.hasPrefix("lib") && $0.contains(".so.") && !$0.contains(" ") }.map(String.init))
      }
    }
    let rows = try Files.readText(root + "/debian/build/libraries.txt").split(separator: "\n")
      .filter { $0.contains("; loaded ;") }
    #expect(loaded == Set(rows.flatMap { $0.prefix { $0 != ";" }.split(separator: " ").map(String.init) }))
    #expect(SoftwareChecks.libraries().map(\.message) == ["all \(rows.count) libraries load"])
  }
}
