/// The commands of `serai operator`, `serai system` and `serai agent-info`.
let operatorCommands: [Command] = [
  systemReconcileSummaries, agentInfo, systemGC, operatorSchedulerGetConfig, operatorSchedulerSetConfig,
  operatorRaftListPeers, operatorRaftRemovePeer, operatorRaftTransferLeadership, operatorRaftRecover, operatorRaftInfo,
  operatorRaftLogs, operatorRaftState, operatorSnapshotRedact, operatorSnapshotSave, operatorSnapshotRestore,
  operatorSnapshotInspect, operatorSnapshotState, operatorSnapshotAgent, operatorAutopilotGetConfig,
  operatorAutopilotSetConfig, operatorAutopilotHealth, gossipKeyringGenerate, gossipKeyringList, gossipKeyringInstall,
  gossipKeyringUse, gossipKeyringRemove, rootKeyringList, rootKeyringRotate, rootKeyringRemove, operatorAPI,
  operatorDebug, operatorMetrics,
]
