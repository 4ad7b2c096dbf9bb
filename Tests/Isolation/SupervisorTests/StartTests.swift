import Isolation
import Linux
import Supervisor
import TestKit
import Testing

@Suite(.enabled(if: isRoot, needsRoot)) struct StartTests {
  @Test func aTaskRunsAndItsOutputAndExitCodeArrive() async throws {
    try await withSupervisor { fixture, client in
      let spec = try fixture.task("hello", "echo out; echo err >&2; exit 3")
      let status = try await client.start(spec)
      #expect(status.pid > 0)
      let exit = try await client.exit(of: spec.id)
      #expect(exit.exitCode == 3 && exit.signal == 0 && exit.isKnown && !exit.oomKilled)
      #expect(fixture.log("hello") == "out\n")
      #expect(fixture.log("hello", "stderr") == "err\n")
    }
  }

  /// The init was the process that has built the sandbox, with the supervisor's memory, a moment before.
  @Test(arguments: [false, true]) func whatBecomesTheInitShowsTheTaskNothing(_ isRoot: Bool) async throws {
    try await withSupervisor { fixture, client in
      for round in 0..<5 {
        let name = "look\(round)"
        // Built-in commands alone: the first look is a moment after the first instruction.
        let spec = try fixture.task(
          name,
          """
          i=0; while [ $i -lt 300 ]; do i=$((i + 1))
            for f in comm cmdline environ maps auxv stack syscall; do x=; read -r x < /proc/1/$f && echo "$f $x"; done
            for f in cwd root; do cd /proc/1/$f && echo "in $f"; done
            for f in exe mem fd/3 fd/5; do : < /proc/1/$f && echo "open $f"; done
          done 2> /dev/null
          """
        ) { if isRoot { $0.user = "root" } }
        _ = try await client.start(spec)
        _ = try await client.exit(of: spec.id)
        #expect(Set(fixture.log(name).split(separator: "\n")) == ["comm serai-init"])
      }
    }
  }

  @Test func signalsThatComeWithTheTaskAreNotLost() async throws {
    try await withSupervisor { fixture, client in
      for round in 0..<20 {
        let spec = try fixture.task("early\(round)", "sleep 60")
        _ = try await client.start(spec)
        try await client.signal(spec.id, 15)
        let exit = try await client.exit(of: spec.id)
        #expect(exit.signal == 15)
      }
    }
  }

  @Test func theTaskIsNobodyWithoutPrivilegesInItsOwnNamespaces() async throws {
    try await withSupervisor { fixture, client in
      let spec = try fixture.task(
        "view",
        """
        grep -E '^(Uid|Gid|Groups|NoNewPrivs|CapEff|CapPrm|CapAmb|CapInh|Seccomp):' /proc/self/status
        echo pid $$; ls /proc | grep -c '^[0-9]'; ls -1 /dev | sort | tr '\\n' ' '; echo
        ls -l /proc/self/fd | grep -c ' -> '; pwd; echo home=$HOME user=$USER
        for n in mnt pid ipc uts cgroup; do readlink /proc/self/ns/$n; done
        """)
      _ = try await client.start(spec)
      let exit = try await client.exit(of: spec.id)
      let log = fixture.log("view")
      #expect(exit.exitCode == 0, "\(fixture.log("view", "stderr"))")
      #expect(log.contains("Uid:\t65534\t65534\t65534\t65534"))
      #expect(log.contains("Gid:\t65534\t65534\t65534\t65534"))
      #expect(log.contains("Groups:\t \n"))
      #expect(log.contains("NoNewPrivs:\t1"))
      // CAP_NET_BIND_SERVICE, number 10, and nothing else.
      for set in ["CapEff", "CapPrm", "CapAmb", "CapInh"] { #expect(log.contains("\(set):\t0000000000000400")) }
      #expect(log.contains("\nfd full mqueue null ptmx pts random shm stderr stdin stdout tty urandom zero \n"))
      #expect(log.contains("\n/\n"))
      #expect(log.contains("home=/nonexistent user=nobody"))
      for kind in ["mnt", "pid", "ipc", "uts", "cgroup"] {
        let host = try FileDescriptor.open("/proc/self/ns", [.readOnly, .directory]).readSymbolicLink(kind)
        #expect(log.contains("\(kind):[") && !log.contains(host), "\(kind) is the host's")
      }
    }
  }
}
