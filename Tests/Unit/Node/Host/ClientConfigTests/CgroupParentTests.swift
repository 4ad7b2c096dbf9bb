import Isolation
import Linux
import Testing

@testable import ClientConfig
@testable import Supervisor

@Suite struct CgroupParentTests {
  @Test(arguments: [
    "", "nomad", "/nomad", "/a/b/", "nomad.slice", "work-batch.slice", "system.slice/a@1.service/tasks",
  ])
  func slicesAndPathsAreAccepted(text: String) { #expect(CgroupParent(text).problem == nil) }

  @Test(arguments: ["/", "..", "/a/../b", "a b", "a\n", "-.slice", "a--b.slice", "/sys/fs/cgroup/a", "a.scope", "é"])
  func otherValuesAreRefused(text: String) { #expect(CgroupParent(text).problem != nil) }

  @Test func aPathIsTakenAsItIs() {
    #expect(CgroupParent("/a//b/").resolve(name: "serai-1", stateDirectory: "/nonexistent").group == "a/b")
  }

  @Test func aScopeLiesInItsSliceAndThatInItsParents() {
    #expect(
      SystemdScope.cgroup(name: "s", slice: "a-b.slice", groupOfInit: "init.scope") == "a.slice/a-b.slice/s.scope")
    #expect(
      SystemdScope.cgroup(name: "s", slice: "a.slice", groupOfInit: "box/1/init.scope") == "box/1/a.slice/s.scope")
    let arguments = SystemdScope.arguments(for: "a.slice/a-b.slice/s.scope", groupOfAgent: "system.slice/nomad.service")
    for wanted in ["--unit=s.scope", "--slice=a-b.slice", "--property=Delegate=yes", "--property=Before=nomad.service"]
    {
      #expect(arguments.contains(wanted))
    }
  }

  @Test func theHybridLayoutHasTwoTrackingHierarchies() {
    let found = TrackingHierarchy.all(
      in: Proc.mounts(
        in: """
          3 1 0:3 / /sys/fs/cgroup/pids rw - cgroup cgroup rw,pids
          4 1 0:4 / /sys/fs/cgroup/systemd rw - cgroup cgroup rw,xattr,name=systemd
          5 1 0:5 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw
          """), groups: "2:pids:/a\n1:name=systemd:/system.slice/serai.service\n0::/\n")
    #expect(
      found.map { "\($0.mount) \($0.group)" } == [
        "/sys/fs/cgroup/systemd system.slice/serai.service", "/sys/fs/cgroup/unified ",
      ])
  }
}
