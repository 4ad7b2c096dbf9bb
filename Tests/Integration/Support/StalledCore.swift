extension Scratch {
  private static let staller = """
    import ctypes, glob, os, sys
    SEIZE, INTERRUPT, ANY_CHILD = 0x4206, 0x4207, 0x40000000
    names = glob.glob(f"/proc/{sys.argv[1]}/task/*/comm")
    core = min(int(name.split("/")[4]) for name in names if os.popen("cat " + name).read() == "server-core\\n")
    for request in SEIZE, INTERRUPT: assert ctypes.CDLL(None).ptrace(request, core, None, None) == 0
    print("stalled", flush=True)
    while os.WIFSTOPPED(os.waitpid(core, ANY_CHILD)[1]): pass
    """

  /// Stops the thread of the server's core, as a debugger does, until its process ends.
  func stallCore(of server: Agent) async throws {
    let log = try launch("/usr/bin/python3", ["-c", Self.staller, "\(try server.pid)"]).log
    try await until("the core is stalled") { HostProcess.text(log).contains("stalled") }
  }
}
