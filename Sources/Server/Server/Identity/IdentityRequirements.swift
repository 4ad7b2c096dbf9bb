internal import Codec
internal import Model

extension Job {
  /// Adds what follows from the `identity`, `vault` and `secret` blocks: the identity that a task logs in to Vault with, and
  /// constraints to nodes that can serve the blocks. Repeating it changes nothing.
  mutating func addIdentityRequirements(_ configuration: IdentityConfiguration) {
    for group in taskGroups.indices {
      var attributes: Set<String> = []
      for index in taskGroups[group].tasks.indices {
        let task = taskGroups[group].tasks[index]
        if task.allIdentities.contains(where: \.isExposed) { attributes.insert(WorkloadIdentity.nodeAttribute) }
        for secret in task.secrets { attributes.insert("plugins.secrets.\(secret.provider).version") }
        guard let vault = task.vault else { continue }
        attributes.insert(Vault.attributePrefix(of: vault.clusterName) + "configured")
        guard task.identities?.contains(where: { $0.name == vault.identityName }) != true,
          var identity = configuration.vaultIdentities[vault.clusterName]
        else { continue }
        // The extra claims stay the servers': they are added when a token is signed.
        (identity.name, identity.extraClaims) = (vault.identityName, [:])
        taskGroups[group].tasks[index].identities = (task.identities ?? []) + [identity]
      }
      for attribute in attributes.sorted() {
        var constraint = Constraint()
        (constraint.lTarget, constraint.operand) = ("${attr.\(attribute)}", "is_set")
        if !taskGroups[group].constraints.contains(constraint) { taskGroups[group].constraints.append(constraint) }
      }
    }
  }

  /// Gives `WorkloadIdentity.defaultTTL` to the identities that tasks hold. Clients renew a token only if the job has its `ttl`.
  mutating func addIdentityLifetimes() {
    for group in taskGroups.indices {
      for index in taskGroups[group].tasks.indices { taskGroups[group].tasks[index].addIdentityLifetimes() }
    }
  }

  /// A sentence for each task that could never get what it wants from Vault.
  func vaultProblems(_ configuration: IdentityConfiguration) -> [String] {
    var problems: [String] = []
    for group in taskGroups {
      for task in group.tasks {
        let path = "job \"\(id)\" > group \"\(group.name)\" > task \"\(task.name)\""
        if let cluster = task.vault?.clusterName, configuration.vaultIdentities[cluster] == nil {
          problems.append(
            "\(path) > vault: Vault cluster \"\(cluster)\" is not enabled: add a vault block with enabled = true to the "
              + "configuration of servers and clients")
        }
        guard task.vault == nil, let function = task.templates.flatMap(TemplateFunctions.needingVault).first else {
          continue
        }
        problems.append("\(path) > template: \(function) needs a vault block in the task, its group or its job")
      }
    }
    return problems
  }
}

extension JobTask {
  fileprivate mutating func addIdentityLifetimes() {
    // The default identity comes first.
    for (index, completed) in allIdentities.enumerated() where completed.isExposed && completed.lacksTTL {
      if index == 0 {
        identity?.ttl = WorkloadIdentity.defaultTTL
      } else {
        identities?[index - 1].ttl = WorkloadIdentity.defaultTTL
      }
    }
  }
}
