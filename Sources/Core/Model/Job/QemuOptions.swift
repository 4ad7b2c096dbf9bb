public import Codec

/// What the scheduler and the driver both read of a `qemu` task's `config` block.
public enum QemuOptions {
  /// Whether a task runs on KVM.
  public enum KVMUse: Sendable {
    case unused
    /// Where the node has it, as with `kvm:tcg`.
    case preferred
    case required
  }

  /// The node attribute that is "true" where /dev/kvm opens.
  public static let kvmAttribute: String = "driver.qemu.kvm"

  static let keys: [String] = [
    "accelerator", "args", "drive_interface", "emulator", "graceful_shutdown", "guest_agent", "image_path",
    "machine_type", "port_map",
  ]

  /// An accelerator in `args` or `machine_type` overrides `accelerator`.
  public static func kvmUse(of config: JSONObject) -> KVMUse {
    let arguments: [String] = config["args"]?.arrayValue?.compactMap(\.stringValue) ?? []
    var names: [String] = accelerators(
      inArguments: arguments + ["-machine", config["machine_type"]?.stringValue ?? ""])
    if names.isEmpty {
      names = (config["accelerator"]?.stringValue ?? "").split(separator: ":").map { name(of: String($0)) }
    }
    return !names.contains("kvm") ? .unused : names.contains("tcg") ? .preferred : .required
  }

  /// The accelerators that `-enable-kvm`, `-accel` and `-machine accel=` name.
  public static func accelerators(inArguments arguments: [String]) -> [String] {
    zip(arguments, arguments.dropFirst() + [""]).flatMap { argument, value -> [String] in
      switch flag(argument) {
      case "-enable-kvm": return ["kvm"]
      case "-accel": return [name(of: String(value.trimmingPrefix("accel=")))]
      case "-machine", "-M":
        let property: Substring? = value.split(separator: ",").last { $0.hasPrefix("accel=") }
        return property?.dropFirst("accel=".count).split(separator: ":").map(String.init) ?? []
      default: return []
      }
    }
  }

  /// QEMU takes a flag with one dash or two; this is the form with one.
  public static func flag(_ argument: String) -> String {
    argument.hasPrefix("--") ? String(argument.dropFirst()) : argument
  }

  /// A value without its properties: `tcg` of `tcg,thread=multi`.
  public static func name(of value: String) -> String { String(value.prefix { $0 != "," }) }
}
