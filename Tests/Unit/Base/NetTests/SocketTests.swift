import Glibc
import Linux
import Net
import Testing

@Suite struct SocketTests {
  private let anyPort = SocketAddress(IPAddress(.ipv4, value: 0x7f00_0001), port: 0)
  private let name = "serai-net-test-\(UInt64.random(in: 0 ... .max))"

  private func failure(of body: () throws -> Void) -> Errno? {
    #expect(throws: SystemError.self, performing: body)?.errno
  }

  @Test func aListenerIsDialled() throws {
    let listener = try anyPort.listen()
    let address = try SocketAddress(boundTo: listener.number)
    #expect(address.port != 0 && address.description == "127.0.0.1:\(address.port)")
    let client = try address.dial(timeout: .seconds(10))
    #expect(try poll(listener, .readable, timeoutMilliseconds: 10_000) == .readable)
    #expect(fcntl(client.number, F_GETFL) & O_NONBLOCK != 0)
    #expect(fcntl(client.number, F_GETFD) & FD_CLOEXEC != 0)
    #expect(failure { _ = try address.listen() } == .addressInUse)
    try listener.close()
  }

  @Test func aPortWithoutAListenerRefuses() throws {
    let holder = try anyPort.bind(.stream)
    let address = try SocketAddress(boundTo: holder.number)
    #expect(failure { _ = try address.dial(timeout: .seconds(10)) } == .connectionRefused)
    try holder.close()
  }

  @Test func aDatagramArrives() throws {
    let receiver = try anyPort.bind(.datagram)
    let sender = try SocketAddress(boundTo: receiver.number).startDial(.datagram)
    #expect(send(sender.number, "a", 1, 0) == 1)
    #expect(try poll(receiver, .readable, timeoutMilliseconds: 10_000) == .readable)
  }

  @Test(arguments: [false, true])
  func aFullQueueIsWaitedForUntilTheTimeIsOver(isUnix: Bool) throws {
    let listener = try (isUnix ? SocketAddress(path: name, isAbstract: true) : anyPort).listen(backlog: 0)
    let address = try SocketAddress(boundTo: listener.number)
    let first = try address.dial(timeout: .seconds(10))
    #expect(try poll(listener, .readable, timeoutMilliseconds: 10_000) == .readable)
    #expect(failure { _ = try address.dial(timeout: .milliseconds(30)) } == .timedOut)
    #expect(failure { _ = try address.dial(timeout: .seconds(60)) { false } } == .interrupted)
    try first.close()
    try listener.close()
  }

  @Test func aSocketFileIsReachedByPathAndByDescriptor() throws {
    let path = "/tmp/" + name
    let address = try SocketAddress(path: path)
    let listener = try address.listen()
    defer { unlink(path) }
    #expect(address.description == path && address.ip == nil)
    _ = try address.dial(timeout: .seconds(10))
    let file = try FileDescriptor.open(path, [.path])
    _ = try SocketAddress(socketFile: file).dial(timeout: .seconds(10))
    try file.close()
    try listener.close()
    #expect(try SocketAddress(path: String(repeating: "a", count: 107)).description.count == 107)
    #expect(failure { _ = try SocketAddress(path: String(repeating: "a", count: 108)) } == .nameTooLong)
    #expect(failure { _ = try SocketAddress(path: "") } == .invalidArgument)
  }

  @Test func namesAndZonesAreResolved() throws {
    #expect(try SocketAddress.resolve("localhost", port: 7).allSatisfy { $0.ip?.isLoopback == true && $0.port == 7 })
    #expect(try SocketAddress.resolve("fe80::1%1", port: 7, numericOnly: true).map(\.host) == ["fe80::1"])
    #expect(throws: LookupError.self) { try SocketAddress.resolve("localhost", port: 7, numericOnly: true) }
    #expect(throws: LookupError.self) { try SocketAddress.resolve("localhost\0x", port: 7) }
  }
}
