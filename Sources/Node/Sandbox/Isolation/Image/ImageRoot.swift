internal import Linux

/// A root file system made of the layers of a container image, with the settings that only containers have.
///
/// Such a task follows the conventions of container runtimes: its user is `user[:group]` of the image, its command is
/// searched in PATH only, set-user-id files work unless `noNewPrivileges` is set, and /dev is writable.
public struct ImageRoot: Sendable, Equatable {
  /// Host directories in overlayfs format, lowest first, none twice.
  public var layers: [String]
  /// Supplementary groups besides the user's own, as names of the image or decimal ids.
  public var additionalGroups: [String] = []
  /// Whether /proc and /sys are neither masked nor read-only in part.
  public var showsSystemPaths: Bool = false
  /// Whether /proc and /sys tell as little as in a task without an image, and the standard devices cannot be changed.
  public var isHardened: Bool = false
  /// Whether /sys is writable and /dev has all devices of the host.
  public var isPrivileged: Bool = false
  /// Whether reading standard input blocks instead of reporting its end.
  public var keepsInputOpen: Bool = false
  /// Whether the standard streams are a terminal, whose output goes to the log of standard output.
  public var hasTerminal: Bool = false
  /// An empty file that tells programs which runtime they are in, such as /.dockerenv. /etc/mtab comes with it.
  public var marker: String?
  /// The host's path of the runsc that runs the container under gVisor; nil: the host's kernel runs it.
  public var runsc: String?

  /// The files of /proc that a bind may cover, as runc allows for lxcfs and its like. The runtime relies on none of them.
  public static let replaceableInProc: [String] = [
    "cpuinfo", "diskstats", "loadavg", "meminfo", "slabinfo", "stat", "swaps", "sys/kernel/ns_last_pid", "uptime",
  ].map { "/proc/" + $0 }

  /// An image root with the default settings.
  public init(layers: [String]) { self.layers = layers }
}

extension Child {
  /// The attributes that a bind gets. In a container, set-user-id files and device nodes work on volumes as in the image.
  func attributes(of mount: Mount) -> MountAttributes {
    let allowsDevices: Bool = mount.allowsDevices || plan.opensNodes
    return mount.attributes.union(plan.hasImage ? [] : .noSetuid).union(allowsDevices ? [] : .noDevices)
  }
}

extension Command {
  /// The paths at which a container's command is looked for; relative ones are below its working directory.
  var candidatesInImage: [String] {
    if name.utf8.contains(UInt8(ascii: "/")) { return [name] }
    let path: String? = environment.last { $0.hasPrefix("PATH=") }.map { String($0.dropFirst(5)) }
    return (path ?? Child.defaultPath).split(separator: ":").map { "\($0)/\(name)" }
  }

  /// Adds the working directory and the variables of the task that this command runs in; its own take precedence.
  mutating func inherit(from task: Command) {
    func name(of line: String) -> [UInt8] { Array(line.utf8.prefix { $0 != UInt8(ascii: "=") }) }
    let own: Set<[UInt8]> = Set(environment.map(name(of:)))
    environment = task.environment.filter { !own.contains(name(of: $0)) } + environment
    workingDirectory = workingDirectory ?? task.workingDirectory
  }
}
