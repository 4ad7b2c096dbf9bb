import Codec
import Testing

@testable import Agent

/// What can't work, or what this version does not do, is refused by name: never accepted and ignored.
@Suite struct ConfigurationCheckTests {
  private static let base = "data_dir = \"/d\"\nserver {\n  enabled = true\n}\n"

  static let refused: [(text: String, name: String)] = [
    (base + "acl { token_min_expiration_ttl = \"48h\" }", "acl"),
    (base + "tls {\n http = true\n cert_file = \"/c\"\n}", "tls.ca_file"),
    (base + "tls { rpc = true }", "tls.key_file"),
    (base + "vault {\n enabled = true\n address = \"vault:8200\"\n}", "no address of Vault"),
    (base + "vault { enabled = true }\nvault { cert_file = \"/c\" }", "key_file"),
    (base + "server { oidc_issuer = \"example.com\" }", "server.oidc_issuer"),
    (base + "server { identity_algorithm = \"HS256\" }", "server.identity_algorithm"),
    (base + "consul { address = \"ftp://consul\" }", "consul.address"),
    (base + "audit {\n sink \"a\" { type = \"syslog\" }\n}", "type must be file"),
    (base + "audit {\n sink \"a\" { mode = \"rw\" }\n}", "mode must be"),
    (base + "audit {\n filter \"a\" { stages = [\"Done\"] }\n}", "stages"),
    (base + "keyring \"awskms\" { active = true }", "keyring"),
    (base + "log_level = \"LOUD\"", "log_level"),
    (base + "enable_syslog = true\nsyslog_facility = \"LOCAL9\"", "syslog_facility"),
    (base + "ports { http = 70000 }", "port http"),
    (base + "advertise { http = \"10.0.0.1:many\" }", "advertise.http"),
    ("data_dir = \"/d\"\nserver {\n  enabled = true\n  encrypt = \"x\"\n}", "server.encrypt"),
    ("data_dir = \"/d\"\nserver {\n  enabled = true\n  node_gc_threshold = \"soon\"\n}", "server.node_gc_threshold"),
    ("data_dir = \"/d\"\nserver {\n  enabled = true\n  job_max_priority = 99\n}", "server.job_max_priority is 99"),
    ("data_dir = \"/d\"\nserver {\n  enabled = true\n  heartbeat_grace = 5\n}", "heartbeat_grace: 5ns is too short"),
    ("data_dir = \"/d\"\nserver {\n  enabled = true\n  retry_join = [\"provider=aws x=y\"]\n}", "provider=aws"),
    ("data_dir = \"/d\"\nserver {\n  enabled = true\n  job_default_priority = 101\n}", "from 1 to 100"),
    (
      base + "client {\n  drain_on_shutdown {\n    deadline = 60\n  }\n}",
      "client.drain_on_shutdown.deadline: 60ns is too short"
    ),
    (base + "client { chroot_env = { \"etc\" = \"/etc\" } }", "client.chroot_env: \"etc\""),
    (base + "client { chroot_env = { \"/usr\" = \"/a/../..\" } }", "client.chroot_env: \"/usr\""),
    (base + "client { chroot_env = { \"/usr\" = \"/\" } }", "client.chroot_env: \"/\" is reserved"),
    (base + "client { chroot_env = { \"/x\" = \"/dev/x\" } }", "client.chroot_env: \"/dev/x\" is reserved"),
    ("data_dir = \"d\"\nserver {\n  enabled = true\n}", "absolute"),
    ("server {\n  enabled = true\n}", "data_dir"),
    ("data_dir = \"/d\"", "neither server nor client"),
  ]

  @Test(arguments: refused.indices) func isRefusedByName(_ place: Int) {
    let (text, name) = Self.refused[place]
    #expect(refusal(text).contains(name), "\(text) → \(refusal(text))")
  }

  @Test func aPlainConfigurationIsTaken() {
    #expect(refusal(Self.base) == "")
    #expect(refusal("data_dir = \"/d\"\nclient {\n  enabled = true\n  servers = [\"127.0.0.1:4647\"]\n}") == "")
    #expect(refusal(Self.base + "telemetry {\n  prometheus_metrics = true\n}\nui { enabled = false }") == "")
  }

  @Test func allProblemsAreToldAtOnce() {
    let text = refusal("log_level = \"LOUD\"\nacl { token_min_expiration_ttl = \"48h\" }")
    for part in ["log_level", "acl", "data_dir", "neither"] { #expect(text.contains(part), "\(part)") }
  }
}

/// Options that this version does nothing with.
@Suite struct UnusedOptionTests {
  private static let base = "data_dir = \"/d\"\nserver {\n  enabled = true\n}\n"

  @Test(arguments: [
    ("telemetry { circonus_api_app = \"serai\" }", "telemetry.circonus_api_app"),
    (
      "client {\n  artifact {\n    filesystem_isolation_extra_paths = [\"f:r:/a\"]\n  }\n}",
      "client.artifact.filesystem_isolation_extra_paths"
    ),
  ])
  func thoseThatWouldChangeWhatTheAgentDoesAreRefusedByName(_ text: String, _ name: String) throws {
    #expect(UnusedOptions(in: try parse(text)).refused == [name])
    #expect(refusal(Self.base + text).contains("\(name): this version does not support this option"))
  }

  @Test(arguments: [
    (#"server { data_dir = "/elsewhere" }"#, "server.data_dir"),
    ("server { plan_apply_pipeline = 2 }", "server.plan_apply_pipeline"),
    ("server { deploy_query_rate_limit = 50 }", "server.deployment_query_rate_limit"),
    (#"server { start_timeout = "1m" }"#, "server.start_timeout"),
    ("server { non_production = true }", "server.non_production"),
    ("server { enable_event_broker = false }", "server.enable_event_broker"),
    ("server { raft_logstore { wal { segment_size_mb = 64 } } }", "server.raft_logstore"),
    (
      "server { default_scheduler_config { node_limit_for_feasibility_checks = 5 } }",
      "server.default_scheduler_config.node_limit_for_feasibility_checks"
    ),
    (#"rpc { dial_timeout = "5s" }"#, "rpc"), (#"keyring "aead" { active = true }"#, "keyring"),
    ("reporting { disable_product_usage_reporting = true }", "reporting"),
    ("client { cpu_disable_dmidecode = true }", "client.cpu_disable_dmidecode"),
    ("client {\n host_volume \"a.b\" {\n path = \"/a\"\n plugin_id = \"p\"\n }\n}", "client.host_volume.plugin_id"),
  ])
  func eachIsAcceptedWithOneWarning(_ text: String, _ name: String) throws {
    let object: JSONObject = merged(try parse(Self.base), with: try parse(text))
    try ConfigurationCheck.run(try configuration(object), object)
    #expect(UnusedOptions(in: object).withoutEffect == [name])
  }

  @Test func thoseThatTuneWhatIsNotHereAreTakenAndListed() throws {
    let text = """
      disable_update_check = true
      telemetry { disable_quota_utilization_metrics = true }
      ui {
        label { text = "x" }
      }
      server {
        enabled        = true
        num_schedulers = 4
        search { limit_query = 20 }
      }
      client { gc_parallel_destroys = 2 }
      """
    let found = UnusedOptions(in: try parse(text))
    #expect(found.refused == [])
    #expect(
      found.withoutEffect == [
        "client.gc_parallel_destroys", "disable_update_check", "server.num_schedulers", "server.search",
        "telemetry.disable_quota_utilization_metrics",
      ])
  }

  @Test func optionsThatAreActedOnAreNotListed() throws {
    let text = "name = \"a\"\nclient {\n  meta {\n    a = \"b\"\n  }\n  options = {\n    x = \"y\"\n  }\n}"
    let found = UnusedOptions(in: try parse(text))
    #expect(found.refused == [] && found.withoutEffect == [])
  }
}

/// What a reload tells of.
@Suite struct ConfigurationDifferenceTests {
  @Test func namesAreThoseOfTheFiles() throws {
    let old = try parse("log_level = \"INFO\"\nname = \"a\"\nclient {\n  enabled = true\n}")
    let new = try parse("log_level = \"WARN\"\nname = \"a\"\nclient {\n  enabled = true\n  node_class = \"x\"\n}")
    #expect(ConfigurationDifference.options(from: old, to: new) == ["client.node_class", "log_level"])
    #expect(ConfigurationDifference.options(from: new, to: new) == [])
  }
}
