import Glibc
import Netlink
import Testing

@Suite(.enabled(if: TestHost.isAvailable, TestHost.requirement)) struct NetworkNamespaceTests {
  private struct Refusal: Error {}

  private var here: UInt64 { get throws { try NetworkNamespace.current().inode } }

  @Test func theCallingThreadEntersAndComesBack() throws {
    let home: UInt64 = try here
    let thread: pthread_t = pthread_self()

    var prepared: UInt64?
    let outer: NetworkNamespace = try .create { prepared = try? here }
    let inner: NetworkNamespace = try .create(label: "inner")
    #expect(prepared == outer.inode && outer.inode != home)
    #expect(inner.label == "inner")
    #expect(try here == home)

    let visited: [UInt64] = try outer.run { [try here, try inner.run { try here }, try here] }
    #expect(visited == [outer.inode, inner.inode, outer.inode])
    #expect(try outer.run { pthread_self() } == thread)

    #expect(throws: Refusal.self) { try outer.run { throw Refusal() } }
    #expect(try here == home)
  }
}
