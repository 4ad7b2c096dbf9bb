import Codec

extension WorkloadIdentity {
  /// What is wrong with `filepath`.
  public var filepathProblem: String? {
    escapes(filepath) ? "filepath \"\(filepath)\" leads out of the allocation's directory" : nil
  }
}

// The `identity`, `vault` and `secret` blocks of a task.
extension JobValidator {
  mutating func validateIdentities(_ task: JobTask) {
    let identities = (task.identities ?? []) + (task.identity.map { [$0] } ?? [])
    for name in repeated(identities.map { $0.name.isEmpty ? "default" : $0.name }) {
      fail("there are several identities called \"\(name)\"; give each a name of its own")
    }
    for identity in identities {
      within("identity", identity.name.isEmpty ? "default" : identity.name) {
        $0.validateChange(identity.changeMode, identity.changeSignal, ["noop", "restart", "signal"])
        $0.notNegative("ttl", identity.ttl)
        if let problem = identity.filepathProblem { $0.fail(problem) }
      }
    }
    for identity in task.identities ?? [] {
      within("identity", identity.name) { $0.validateNamed(identity, of: task) }
    }
    for identity in task.allIdentities where identity.isExposed || identity.name != WorkloadIdentity.defaultName {
      within("identity", identity.name) { $0.validateSigned(identity) }
    }
  }

  private mutating func validateNamed(_ identity: WorkloadIdentity, of task: JobTask) {
    require(Self.isName(identity.name, alsoOf: "-_"), "the name must be 1 to 128 letters, digits, - and _")
    require(identity.name != WorkloadIdentity.defaultName, "the default identity belongs in Identity, not Identities")
    if identity.audience.isEmpty { warn("it has no aud, so its token can be replayed to any system that trusts it") }
    if identity.name.hasPrefix("vault_"), task.vault == nil { warn("the task has no vault block that would use it") }
  }

  /// The rules for an identity of which tokens are made.
  private mutating func validateSigned(_ identity: WorkloadIdentity) {
    require(!identity.audience.contains(""), "aud has an empty string: remove it")
    require(identity.file || identity.filepath.isEmpty, "filepath needs file = true")
    require(identity.ttl <= .zero || identity.ttl >= .seconds(1), "ttl is \(identity.ttl); it must be at least 1s")
    require(
      identity.extraClaims.isEmpty,
      "a job cannot choose its own claims: set extra_claims in the servers' vault > default_identity block")
    require(identity.serviceName.isEmpty, "service_name is only for the identity block of a service")
    if identity.env, identity.ttl > .zero, identity.changeMode != "restart" {
      warn("with env = true the task sees a renewed token only after a restart: set change_mode = \"restart\"")
    }
    if identity.isExposed, identity.lacksTTL { validateDefaultTTL(identity) }
  }

  /// A default is safe only where a renewal reaches the task without disturbing it.
  private mutating func validateDefaultTTL(_ identity: WorkloadIdentity) {
    if identity.env || identity.changeMode == "restart" {
      fail(
        "it has no ttl, so other systems would accept its token for ever: set ttl. A task sees a renewed variable only with "
          + "change_mode = \"restart\"")
    } else {
      warn("it has no ttl, so its token lasts an hour: the task must read the renewed file, or set a longer ttl")
    }
  }

  mutating func validateVault(_ vault: Vault) {
    validateChange(vault.changeMode, vault.changeSignal, ["noop", "restart", "signal"])
    require(Self.isName(vault.clusterName, alsoOf: "-_"), "cluster must be 1 to 128 letters, digits, - and _")
    require(
      !(vault.namespace ?? "").utf8.contains { $0 < 0x20 || $0 == 0x7F }, "namespace must not have control characters")
    if !vault.policies.isEmpty {
      warn("policies has no effect: the token gets the policies of the Vault role that the task logs in with")
    }
  }

  mutating func validateSecrets(_ task: JobTask) {
    for name in repeated(task.secrets.map(\.name)) { fail("there are several secrets called \"\(name)\"") }
    for secret in task.secrets { within("secret", secret.name) { $0.validate(secret, of: task) } }
  }

  private mutating func validate(_ secret: TaskSecret, of task: JobTask) {
    require(Self.isName(secret.name, alsoOf: "_"), "the name must be 1 to 128 letters, digits and _")
    require(!secret.path.isEmpty, "path is missing")
    guard let option = ["nomad": "namespace", "vault": "engine"][secret.provider] else {
      return fail("provider is \"\(secret.provider)\"; it must be nomad or vault: this version runs no secret plugins")
    }
    require(secret.env.isEmpty, "provider \(secret.provider) takes no env block")
    for (key, value) in secret.config.members {
      require(key == option, "config has \"\(key)\"; provider \(secret.provider) takes only \(option)")
      require(value.stringValue != nil, "config: \(key) must be a string")
    }
    if secret.provider == "vault" {
      require(task.vault != nil, "provider vault needs a vault block in the task, its group or its job")
      oneOf("engine", secret.config["engine"]?.stringValue, ["kv", "kv_v1", "kv_v2"])
    }
  }

  private static func isName(_ name: String, alsoOf others: String) -> Bool {
    (1...128).contains(name.utf8.count)
      && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || others.contains($0)) }
  }
}
