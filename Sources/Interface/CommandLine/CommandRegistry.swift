/// Every command of this module, in one list for each folder under Commands.
enum CommandRegistry {
  /// A list that is made only when it is needed. Making all of them would be a quarter of a command's page faults.
  private struct Group: Sendable {
    /// The first words of its commands' paths.
    let firstWords: [String]
    let commands: @Sendable () -> [Command]
  }

  static let commands: [Command] = groups.flatMap { $0.commands() }

  /// The commands that a command line with this first word needs: all of them for help, an alias or an unknown word.
  static func commands(forFirstWord word: String?) -> [Command] {
    let named: [Group] = groups.filter { group in group.firstWords.contains { $0 == word } }
    return named.isEmpty ? commands : named.flatMap { $0.commands() }
  }

  private static let groups: [Group] = [
    Group(firstWords: ["acl"]) {
      [
        aclBootstrap, aclCan, aclPolicyApply, aclPolicyDelete, aclPolicyInfo, aclPolicyList, aclPolicySelf,
        aclRoleCreate, aclRoleDelete, aclRoleInfo, aclRoleList, aclRoleUpdate, aclTokenCreate, aclTokenDelete,
        aclTokenInfo, aclTokenList, aclTokenSelf, aclTokenUpdate,
      ]
    },
    Group(firstWords: ["job"]) {
      [
        jobRun, jobPlan, jobValidate, jobInspect, jobStart, jobStop, jobInit, jobEval, jobStatus, jobWhy, jobAllocs,
        jobLogs, jobDeployments, jobHistory, jobRevert, jobRecoverDisk, jobPromote, jobDispatch, jobPeriodicForce,
        jobScale, jobScalingEvents, jobTagApply, jobTagUnset, jobRestart, jobAction,
      ]
    },
    Group(firstWords: ["scaling"]) { [scalingPolicyList, scalingPolicyInfo, scalingStatus] },
    Group(firstWords: ["queue"]) { [queueJobs, queueTenants] },
    Group(firstWords: ["alloc"]) {
      [
        allocStatus, allocLogs, allocFS, allocStop, allocRestart, allocSignal, allocPause, allocExec, allocPortForward,
        allocChecks, allocCopy,
      ]
    },
    Group(firstWords: ["task"]) { [taskRun] },
    Group(firstWords: ["service"]) { [serviceList, serviceInfo, serviceDelete] },
    Group(firstWords: ["volume", "plugin"]) {
      [
        volumeStatus, volumeInit, volumeCreate, volumeRegister, volumeDeregister, volumeDelete, volumeDetach,
        volumeExport, volumeImport, volumeMove, volumeRecover, volumeBackup, volumeBackups, volumeRestore,
        volumeSnapshotCreate, volumeSnapshotList,
        volumeSnapshotDelete, volumeClaimList, volumeClaimDelete, pluginStatus,
      ]
    },
    Group(firstWords: ["node"]) {
      [
        nodeStatus, nodeEligibility, nodeEndHold, nodeDrain, nodeConfig, nodeIntroCreate, nodeMetaRead, nodeMetaApply,
        nodePoolList, nodePoolInfo, nodePoolNodes, nodePoolJobs, nodePoolInit, nodePoolApply, nodePoolDelete,
        nodeIdentityGet, nodeIdentityRenew, nodeDeviceDisable, nodeDeviceEnable,
      ]
    },
    Group(firstWords: ["eval"]) { [evalStatus, evalList, evalDelete] },
    Group(firstWords: ["setup"]) { consulCommands },
    Group(firstWords: ["setup"]) { vaultCommands },
    Group(firstWords: ["intention"]) { intentionCommands },
    Group(firstWords: ["var"]) {
      [variableList, variableGet, variableInit, variablePut, variableRevert, variablePurge, variableLock]
    },
    Group(firstWords: ["system", "operator", "agent-info"]) {
      [
        systemReconcileSummaries, agentInfo, systemGC, operatorSchedulerGetConfig, operatorSchedulerSetConfig,
        operatorRebalance, operatorRaftListPeers, operatorRaftRemovePeer, operatorRaftTransferLeadership,
        operatorRaftRecover, operatorRaftInfo, operatorRaftLogs, operatorRaftState, operatorRaftMigrateBackend,
        operatorSnapshotRedact, operatorSnapshotSave, operatorSnapshotRestore, operatorSnapshotInspect,
        operatorSnapshotState, operatorSnapshotAgent, operatorAutopilotGetConfig, operatorAutopilotSetConfig,
        operatorAutopilotHealth, gossipKeyringGenerate, gossipKeyringList, gossipKeyringInstall, gossipKeyringUse,
        gossipKeyringRemove, rootKeyringList, rootKeyringRotate, rootKeyringRemove, operatorAPI, operatorDebug,
        operatorMetrics,
      ]
    },
    Group(firstWords: ["deployment"]) {
      [
        deploymentList, deploymentStatus, deploymentFail, deploymentPause, deploymentResume, deploymentPromote,
        deploymentUnblock,
      ]
    },
    Group(firstWords: ["namespace"]) {
      [namespaceList, namespaceStatus, namespaceInspect, namespaceApply, namespaceDelete, namespaceEgress]
    },
    Group(firstWords: ["quota"]) { [quotaList, quotaStatus, quotaInspect, quotaInit, quotaApply, quotaDelete] },
    Group(firstWords: ["server"]) { [serverMembers, serverJoin, serverForceLeave] },
    Group(firstWords: ["tls"]) {
      [tlsCACreate, tlsCAInfo, tlsCAReplace, tlsCertCreate, tlsCertInfo, tlsRenew, tlsStatus]
    },
    Group(firstWords: ["acl", "login"]) {
      [
        login, authMethodCreate, authMethodUpdate, authMethodList, authMethodInfo, authMethodDelete, bindingRuleCreate,
        bindingRuleUpdate, bindingRuleList, bindingRuleInfo, bindingRuleDelete,
      ]
    },
    Group(firstWords: ["migrate"]) { [migrate] },
    Group(firstWords: ["apply"]) { [applyFolder] },
    Group(firstWords: ["operator"]) { [operatorNotifyTest] },
    Group(firstWords: ["image"]) { imageCommands },
    Group(firstWords: ["setup"]) {
      [setupCluster, setupAdd, setupRemove, setupFound, setupToken, setupJoin, setupRevoke]
    },
    Group(firstWords: ["check", "monitor", "fmt", "status", "ui", "version", "completion"]) {
      [check, monitor, monitorExport, format, status, openUI, version, completion]
    },
  ]
}
