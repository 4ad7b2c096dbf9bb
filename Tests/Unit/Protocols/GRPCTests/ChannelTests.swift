import GRPC
import Glibc
import Linux
import TestKit
import Testing

/// The client against grpcio's server.
@Suite(.timeLimit(.minutes(3))) struct ChannelTests {
  private static let script = """
    import concurrent.futures, grpc, os, subprocess, sys, threading
    os.chdir(sys.argv[1])
    def wait(_, context):
        ended = threading.Event()
        context.add_callback(ended.set)
        ended.wait(60)
        return b""
    def count(_, context):
        yield from (bytes([8, n]) for n in (1, 2, 3))
        context.abort(grpc.StatusCode.ABORTED, "enough")
    unary = grpc.unary_unary_rpc_method_handler
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), handlers=[
        grpc.method_handlers_generic_handler("t", {
            "Echo": unary(lambda request, _: request), "Wait": unary(wait), "Exit": unary(lambda *_: os._exit(0)),
            "Fail": unary(lambda _, context: context.abort(grpc.StatusCode.NOT_FOUND, "100% gelöscht")),
            "Huge": unary(lambda *_: bytes(5 << 20)), "Garbage": unary(lambda *_: bytes([18, 9])),
            "Count": grpc.unary_stream_rpc_method_handler(count)}),
        grpc.method_handlers_generic_handler("grpc.health.v1.Health", {
            "Check": unary(lambda request, _: bytes([8, 2 if request else 1]))})])
    subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=t -keyout key -out crt".split(),
        check=True, capture_output=True)
    server.add_insecure_port("unix:socket")
    port = server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(open("key", "rb").read(), open("crt", "rb").read())]))
    server.start()
    os.symlink(str(port), "port")
    server.wait_for_termination()
    """

  /// Runs `body` with a way to start the server, which returns its TLS port. The socket's path is too long for an address.
  private func withFolder(_ body: (_ socket: String, _ start: () async throws -> Int) async throws -> Void) async throws
  {
    let temporary = try TemporaryFolder(String(repeating: "x", count: 110))
    let folder = temporary.path
    var servers: [Int32] = []
    defer {
      for pid in servers where kill(pid, SIGKILL) == 0 { waitpid(pid, nil, 0) }
    }
    try await body("\(folder)/socket") {
      unlink("\(folder)/port")
      let python = "/usr/bin/python3"
      servers.append(
        try SpawnRequest(path: python, arguments: [python, "-c", Self.script, folder], environment: ["PATH=/usr/bin"])
          .start())
      var text = [CChar](repeating: 0, count: 16)
      try await until("the server has a port", within: 600) { readlink("\(folder)/port", &text, 15) >= 0 }
      return Int(atoi(text))
    }
  }

  private func code(of method: String, on channel: GRPCChannel, timeout: Duration = .seconds(60)) async
    -> GRPCStatus.Code
  {
    do {
      let _: Sample = try await channel.call(method, Sample(), timeout: timeout)
      return .ok
    } catch {
      return error.code
    }
  }

  @Test func callsStreamsAndErrorsShareAChannel() async throws {
    try await withFolder { socket, start in
      _ = try await start()
      let channel = GRPCChannel(.unix(path: socket))
      let waiting = Task { await code(of: "/t/Wait", on: channel) }
      try await withThrowingTaskGroup(of: Void.self) { group in
        for size in [0, 1, 70_000, 1_000_000] {
          group.addTask {
            let sent = Sample(bytes: Array(repeating: 7, count: size))
            let received: Sample = try await channel.call("/t/Echo", sent, timeout: .seconds(60))
            #expect(received == sent)
          }
        }
        try await group.waitForAll()
      }
      await #expect(throws: GRPCStatus(code: .notFound, message: "100% gelöscht")) {
        let _: Sample = try await channel.call("/t/Fail", Sample(), timeout: .seconds(60))
      }
      #expect(await code(of: "/t/Missing", on: channel) == .unimplemented)
      #expect(await code(of: "/t/Huge", on: channel) == .resourceExhausted)
      #expect(await code(of: "/t/Garbage", on: channel) == .internal)
      #expect(await code(of: "/t/Wait", on: channel, timeout: .milliseconds(50)) == .deadlineExceeded)
      var numbers: [Int32] = []
      await #expect(throws: GRPCStatus(code: .aborted, message: "enough")) {
        for try await message in channel.stream("/t/Count", Sample(), of: Sample.self) {
          numbers.append(message.number)
        }
      }
      #expect(numbers == [1, 2, 3])
      waiting.cancel()
      #expect(await waiting.value == .cancelled)
    }
  }

  @Test func aChannelOutlivesItsServer() async throws {
    try await withFolder { socket, start in
      let channel = GRPCChannel(.unix(path: socket))
      #expect(await code(of: "/t/Echo", on: channel) == .unavailable)
      _ = try await start()
      #expect(await code(of: "/t/Exit", on: channel) == .unavailable)
      _ = try await start()
      #expect(await code(of: "/t/Echo", on: channel) == .ok)
    }
  }

  @Test func healthIsCheckedOverTLS() async throws {
    try await withFolder { _, start in
      let target = GRPCChannel.Target.tcp(host: "127.0.0.1", port: try await start())
      let trusting = GRPCChannel(target, tls: GRPCTLS(skipsVerification: true))
      #expect(try await trusting.isServing(service: "", timeout: .seconds(60)))
      #expect(try await !trusting.isServing(service: "other", timeout: .seconds(60)))
      #expect(await code(of: "/t/Echo", on: GRPCChannel(target, tls: GRPCTLS())) == .unavailable)
      #expect(await code(of: "/t/Echo", on: GRPCChannel(target)) == .unavailable)
    }
  }
}
