import CNIPlugins
import Testing

/// How plugins and iptables get their input.
@Suite struct ChildProcessTests {
  @Test(arguments: [0, 10, 300_000]) func allInputArrivesThroughAPipe(count: Int) throws {
    var child = ChildProcess(path: "/bin/sh", arguments: ["sh", "-c", "test -p /dev/stdin && /bin/cat"])
    child.input = (0..<count).map { UInt8($0 % 251) }

    let outcome: ChildProcess.Outcome = try child.run()
    #expect(outcome.succeeded && outcome.output == child.input)
  }

  @Test func aProgramMayLeaveItsInputUnread() throws {
    var child = ChildProcess(path: "/bin/true", arguments: ["true"])
    child.input = Array(repeating: 0, count: 300_000)
    #expect(try child.run().succeeded)
  }
}
