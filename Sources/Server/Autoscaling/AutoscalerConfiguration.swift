internal import Autoscaler
public import Codec
public import HCL

/// The `autoscaler` block of a server. Its inner blocks are those of the Nomad Autoscaler's agent.
public struct AutoscalerConfiguration: Record {
  /// An `apm`, `target` or `strategy` block.
  struct Plugin: Record {
    var name: String = ""
    var driver: String = ""
    var arguments: [String] = []
    var config: JSONObject = JSONObject()

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Name", &name)
      v.field(2, "Driver", &driver)
      v.field(3, "Args", &arguments)
      v.field(4, "Config", &config)
    }
  }

  /// A `source` block in `policy`.
  struct PolicySource: Record {
    var name: String = ""
    var enabled: Bool = true

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Name", &name)
      v.field(2, "Enabled", &enabled)
    }
  }

  /// The `policy` block.
  struct Policies: Record {
    var directory: String = ""
    var defaultCooldown: Nanoseconds = AutoscalerSettings().defaultCooldown
    var defaultEvaluationInterval: Nanoseconds = AutoscalerSettings().defaultEvaluationInterval
    var sources: [PolicySource] = []

    func reads(_ source: String) -> Bool { sources.last { $0.name == source }?.enabled ?? true }

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Dir", &directory)
      v.field(2, "DefaultCooldown", &defaultCooldown)
      v.field(3, "DefaultEvaluationInterval", &defaultEvaluationInterval)
      v.field(4, "Sources", &sources)
    }
  }

  /// Whether this server runs the autoscaler while it leads.
  public var enabled: Bool = false
  var isDryRun: Bool = false
  var policies: Policies = Policies()
  var sources: [Plugin] = []
  var targets: [Plugin] = []
  var strategies: [Plugin] = []

  /// Disabled.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Enabled", &enabled)
    v.field(2, "DryRun", &isDryRun)
    v.field(3, "Policy", &policies)
    v.field(4, "APMs", &sources)
    v.field(5, "Targets", &targets)
    v.field(6, "Strategies", &strategies)
  }

  /// What may stand in the block.
  public static let schema: BlockSchema = {
    let driver: SchemaItem = string("driver", "Driver", required: true)
    let config: SchemaItem = stringMap("config", "Config")
    return BlockSchema([
      bool("enabled", "Enabled"), bool("dry_run", "DryRun"),
      one("policy", "Policy") {
        BlockSchema([
          string("dir", "Dir"), duration("default_cooldown", "DefaultCooldown"),
          duration("default_evaluation_interval", "DefaultEvaluationInterval"),
          many("source", "Sources") { BlockSchema(labels: ["Name"], [bool("enabled", "Enabled")]) },
        ])
      },
      many("apm", "APMs") { BlockSchema(labels: ["Name"], [driver, config]) },
      many("target", "Targets") { BlockSchema(labels: ["Name"], [driver, strings("args", "Args"), config]) },
      many("strategy", "Strategies") { BlockSchema(labels: ["Name"], [driver]) },
    ])
  }()

  /// What is wrong with it or with the policy files; empty if it is disabled.
  public var problems: [String] {
    do throws(AutoscalerError) {
      if enabled { _ = try Setup(self, environment: [:]).readPolicies() }
      return []
    } catch {
      return [error.description]
    }
  }

  /// Without what may be a secret: an `exec` target takes any option, so no value of a `config` is shown.
  public var redacted: AutoscalerConfiguration {
    func hidden(_ plugin: Plugin) -> Plugin {
      var result: Plugin = plugin
      for key in plugin.config.keys { result.config[key] = "<redacted>" }
      result.arguments = plugin.arguments.map { _ in "<redacted>" }
      return result
    }
    var result: AutoscalerConfiguration = self
    (result.sources, result.targets) = (sources.map(hidden), targets.map(hidden))
    return result
  }
}
