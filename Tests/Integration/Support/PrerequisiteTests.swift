import Glibc
import Linux
import Testing

/// Suites are skipped where root or a tool is missing. In CI that must not pass unnoticed.
@Suite(.enabled(if: getenv("CI") != nil, "only CI must run every test")) struct PrerequisiteTests {
  @Test func theTestsRunAsRoot() { #expect(isRoot) }

  @Test func bridgeJobsCanRun() { #expect(NetworkHost.isAvailable) }

  @Test(arguments: [
    "/usr/sbin/mkfs.ext4", "/usr/bin/python3", "/usr/bin/curl", "/usr/bin/git", "/usr/bin/openssl",
    "/usr/bin/redis-server", "/usr/sbin/nginx",
    "/usr/sbin/conntrack", "/usr/bin/dig", "/usr/lib/cni/bridge",
    "/usr/lib/postgresql", "/usr/share/zoneinfo/UTC", Programs.packageFolder + "/.build/peers/usr/bin/etcd",
    Programs.packageFolder + "/.build/peers/usr/bin/serf", StandInGPUs.downloads,
    Prometheus.tool,
    RealConsul.program, LogSinkTests.rsyslog, LogSinkTests.journald, qemuGuest,
    Registry.program, "/usr/bin/umoci", "/usr/bin/skopeo", "/usr/bin/buildah", "/usr/bin/busybox",
    Programs.packageFolder + "/.build/pyjwt/bin/python",
  ])
  func whatSuitesAreSkippedWithoutIsInstalled(path: String) { #expect(Files.exists(path)) }
}
