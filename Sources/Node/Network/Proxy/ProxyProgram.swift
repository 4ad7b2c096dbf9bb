internal import Codec
internal import Glibc
internal import Linux
internal import Log
internal import ProxyConfig

/// The program `serai-proxy`: it follows its configuration file, writes its metrics beside it, and drains at SIGTERM.
public final class ProxyProgram {
  private let path: String
  private let log: Logger
  private let loop: EventLoop
  private let server: ProxyServer
  private let signals: SignalQueue
  /// Open for as long as the kernel is to say when a file in it changes.
  private let directory: FileDescriptor
  /// The file as it was last read.
  private var content: [UInt8] = []
  private var written: ProxyReport?
  private var isStopped: Bool = false
  private lazy var reporting: Alarm = Alarm(loop) { [unowned self] in writeReport() }
  private lazy var polling: Alarm = Alarm(loop) { [unowned self] in
    reload()
    polling.set(milliseconds: 250)
  }

  /// Runs the proxy until it has drained, and ends the process.
  public static func main(arguments: [String]) -> Never {
    guard arguments.count == 1, !arguments[0].hasPrefix("-") else {
      let usage: String = "usage: serai-proxy FILE\nThe service mesh's proxy. A Serai client starts it and writes FILE."
      DescriptorSink(descriptor: STDERR_FILENO).write(line: usage)
      exit(2)
    }
    let log = Logger(module: "proxy", level: .info, sink: DescriptorSink(descriptor: STDERR_FILENO))
    do throws(ProxyError) { try ProxyProgram(path: arguments[0], log: log).run() } catch {
      log.error("failed to start", ["error": "\(error)"])
      exit(1)
    }
    exit(0)
  }

  private init(path: String, log: Logger) throws(ProxyError) {
    let loop = try EventLoop()
    do throws(SystemError) {
      signals = try SignalQueue([SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGIO, SIGPIPE])
      directory = try FileDescriptor.open(path.contains("/") ? Files.parent(of: path) : ".", [.readOnly, .directory])
    } catch {
      throw ProxyError("\(error)")
    }
    (self.path, self.log, self.loop, server) = (path, log, loop, try ProxyServer(loop, log: log))
  }

  private func run() throws(ProxyError) {
    raiseDescriptorLimit()
    loop.watch(signals.descriptor.number, reading: true, writing: false, self)
    // dnotify, because a host has only 128 inotify instances for all its proxies: F_NOTIFY for DN_MODIFY, DN_CREATE and
    // DN_RENAME, with DN_MULTISHOT.
    if fcntl(directory.number, 1026, Int32(bitPattern: 0x8000_0016)) != 0 { polling.set(milliseconds: 250) }
    try load()
    writeReport()
    server.countsChanged = { [unowned self] in reporting.set(milliseconds: 1000) }
    log.info("listening")
    while !isStopped, !server.isDraining || server.connectionCount > 0 { loop.turn() }
    writeReport()
    log.info("stopped")
  }

  /// Each connection takes two.
  private func raiseDescriptorLimit() {
    var limit = rlimit()
    let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
    guard getrlimit(resource, &limit) == 0 else { return }
    limit.rlim_cur = limit.rlim_max
    // The soft limit is enough for most.
    _ = setrlimit(resource, &limit)
  }

  private func load() throws(ProxyError) {
    let configuration: ProxyConfiguration
    do {
      let bytes: [UInt8] = try Files.read(path)
      if bytes == content, !bytes.isEmpty { return }
      content = bytes
      configuration = try JSON.decode(ProxyConfiguration.self, from: bytes)
    } catch {
      throw ProxyError("read \(path): \(error)")
    }
    try server.apply(configuration)
  }

  private func reload() {
    do throws(ProxyError) { try load() } catch {
      log.error("failed to apply a new configuration, going on", ["error": "\(error)"])
    }
  }

  private func writeReport() {
    let report: ProxyReport = server.report
    if report == written { return }
    let temporary: String = ProxyReport.fileName + ".new"
    do throws(SystemError) {
      try directory.open(beneath: temporary, [.writeOnly, .create, .truncate], permissions: 0o644)
        .writeAll(JSON.encode(report))
      try directory.rename(temporary, to: ProxyReport.fileName)
    } catch {
      if written == nil { log.warn("failed to write the metrics", ["error": "\(error)"]) }
    }
    written = report
  }
}

extension ProxyProgram: EventHandler {
  func handle(isReadable: Bool, isWritable: Bool) {
    while let signal = try? signals.next() {
      if signal == SIGHUP { content = [] }
      if signal == SIGHUP || signal == SIGIO {
        reload()
      } else if signal != SIGPIPE {
        // A second signal ends the wait.
        isStopped = server.isDraining
        server.drain()
        log.info("draining", ["connections": "\(server.connectionCount)"])
      }
    }
  }
}
