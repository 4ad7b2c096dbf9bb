internal import Codec
internal import Model

/// The differences of drivers, containers and virtual machines.
extension JobDifference {
  static let ofTasks: [JobDifference] = {
    let (missing, tasks, machines) = (Section("What is missing"), Section("Tasks"), Section("Virtual machines"))
    return [
      missing.task(say: "an external driver cannot create networks or use dynamic workload users") {
        DriverConfig.keys(of: $0.driver) == nil
      },
      tasks.task(say: "the plugin needs no block, and `alloc exec` needs alloc-node-exec") {
        DriverConfig.keys(of: $0.driver) == nil
      },
      tasks.task(say: "the task sees the host's /usr and its upgrades, not a copy") {
        $0.isExecOrJava
      },
      tasks.task(
        say:
          "no supplementary groups, no_new_privs and a seccomp filter; without root only NET_BIND_SERVICE and cap_add"
      ) { $0.isExecOrJava },
      tasks.task(
        say: "PID 1 is an init, so SIGINT and SIGTERM stop a program without handlers"
      ) { $0.isExecOrJava },
      tasks.task(say: "of the agent's variables, only those of env.inherit are passed on") { $0.isExecOrJava },
      tasks.task(say: "the task may have half of the host's threads") { $0.isExecOrJava },
      tasks.group(say: "after a host's reboot a task runs again only if `restart` allows it") {
        _, job in
        job.type == .batch || job.type == .sysbatch
      },
      tasks.task(say: "artifacts belong to the task's user, also without chown") {
        $0.artifacts.contains { !$0.chown }
      },
      tasks.task(say: "the task is not killed when it uses more than its memory") {
        $0.driver == "raw_exec"
      },
      tasks.task(say: "HOME, USER and LOGNAME are the user's, not the agent's") {
        $0.driver == "raw_exec" && !$0.user.isEmpty
      },
      tasks.task(say: "the task cannot change or remove log files") {
        $0.mentions("alloc/logs", in: "args", "command", "volumes")
          || $0.mentions("alloc_dir}/logs", in: "args", "command")
      },
      tasks.task(
        say: "GPUs come from the bundled plugin; without a `device` block the node must lend them"
      ) { task in
        task.option("runtime") == "nvidia"
          || task.resources?.devices.contains { $0.name.contains("gpu") || $0.name.contains("nvidia") } == true
      },
      tasks.group(
        say: "above its ephemeral_disk an allocation is marked, and stopped if the node's disk fills"
      ) {
        group, _ in (group.ephemeralDisk?.sizeMB ?? 300) != 300 || group.ephemeralDisk?.keepsData == true
      },
      tasks.task(
        say: "a task that survives the OOM kill of a process is judged by its exit status"
      ) {
        ($0.resources?.memoryMaxMB ?? 0) != 0
      },
      tasks.task(say: "32-bit programs need a seccomp profile for sockets") { task in
        ["i386", "i686"].contains { task.mentions($0, in: "image", "command") }
      },
      tasks.task(
        say: "with the host's ids, ipc_mode and pid_mode = \"host\" need the node's permission"
      ) {
        $0.isExecOrJava && ($0.option("ipc_mode") == "host" || $0.option("pid_mode") == "host")
      },
      tasks.task(say: "shutdown_delay also applies to restarts") {
        $0.shutdownDelay > .zero
      },
      tasks.service(
        say: "for Traefik, shutdown_delay defaults to 5 s, and provider nomad lists only instances whose checks pass"
      ) { $0.isRouted },
      tasks.task(say: "an env name with other signs is also set with underscores") { task in
        task.env.keys.contains { name in name.contains { !($0.isLetter || $0.isNumber || $0 == "_" || $0 == ".") } }
      },
      machines.task(
        say: "QEMU is not root, and `args` cannot open the host's files or devices"
      ) { $0.driver == "qemu" },
      machines.task(
        say: "the memory limit has room for QEMU, and graceful_shutdown is on by default"
      ) { $0.driver == "qemu" },
      machines.task(say: "the guest's processors follow resources.cpu") {
        $0.driver == "qemu" && ($0.resources?.cores ?? 0) == 0
      },
      machines.task(say: "port_map also maps the group's ports, and NOMAD_PORT_ differs") {
        $0.driver == "qemu" && $0.sets("port_map")
      },
    ]
  }()

  static let ofContainers: [JobDifference] = {
    let (containers, inside) = (Section("Containers"), Section("What a program can notice"))
    @Sendable func isOnHostNetwork(_ task: JobTask) -> Bool { task.option("network_mode") == "host" }
    return [
      containers.container(
        say: "there is no daemon, and root in the container is not the host's root unless the job needs that"
      ) { _, _ in true },
      containers.container(
        say: "the image's HEALTHCHECK is not run, and there is no docker.sock"
      ) { _, _ in true },
      containers.container(
        say: "it mounts the daemon's socket, which knows nothing of Serai's containers"
      ) { task, _ in
        ["docker.sock", "podman.sock"].contains { task.mentions($0, in: "volumes", "mount", "mounts") }
      },
      containers.container(
        say: "a VOLUME inside a mount stays part of it, `..` is read-only, and `local` volumes forget options"
      ) {
        task, _ in task.mountsSomething
      },
      containers.container(
        say: "a port below 1024 must be free of other allocations, and declared or allowed by cap_add"
      ) {
        task, _ in isOnHostNetwork(task)
      },
      containers.container(
        say: "no AppArmor profile or SELinux label is applied"
      ) { task, _ in
        task.mentions("apparmor", in: "security_opt") || task.mentions("label", in: "security_opt")
          || task.sets("apparmor_profile") || task.sets("selinux_opts")
      },
      containers.container(
        say: "the host's namespaces need no permission while the container has its own ids"
      ) { task, _ in
        ["pid_mode", "ipc_mode", "uts_mode"].contains { task.option($0) == "host" }
      },
      containers.container(
        say: "without allow_privileged on the node only some devices can be taken"
      ) { task, _ in
        task.sets("devices")
      },
      containers.container(say: "parts of /proc and /sys that tell of the kernel are hidden") {
        task, _ in
        ["\"/proc", "\"/sys"].contains { task.mentions($0, in: "volumes", "mount", "mounts") }
      },
      inside.container(
        say: "ids are mapped; io_uring and a few other calls are refused; mknod, raw sockets and /proc give less"
      ) { _, _ in true },
      inside.container(
        say: "/local and /secrets belong to the task's user, and Docker's own files and NOMAD_PARENT_CGROUP are absent"
      ) { _, _ in true },
      inside.container(
        say: "the default host name is the allocation's short id, 127.0.0.11 resolves first, and ::1 works"
      ) { _, _ in true },
      inside.container(
        say: "root cannot signal the host's processes without cap_add = [\"kill\"]"
      ) { task, _ in
        task.option("pid_mode") == "host"
      },
      inside.container(say: "file systems below a read-only volume are read-only too") {
        task, group in
        task.mentions(":ro", in: "volumes") || task.mentions("\"readonly\":true", in: "mount", "mounts")
          || task.volumeMounts.contains { $0.readOnly == true || group.volumes[$0.volume ?? ""]?.onlyReads == true }
      },
      inside.container(
        say: "mapped ports also answer inside the group and on the node's 127.0.0.1"
      ) { task, group in
        !group.declaredPorts.isEmpty && !isOnHostNetwork(task)
      },
      Section("Networks and services").container(
        say: "a named network is a CNI network, on which containers do not resolve each other"
      ) {
        task, _ in !["", "bridge", "host", "none", "default"].contains(task.option("network_mode"))
      },
      Section("Networks and services").container(
        say: "/etc/hosts has the extra_hosts of all the group's containers"
      ) { task, group in
        task.sets("extra_hosts") && group.hasOwnNetwork && group.tasks.count > 1
      },
    ]
  }()
}
