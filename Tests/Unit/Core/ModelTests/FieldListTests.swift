import Codec
import FoundationEssentials
import Model
import TestKit
import Testing

/// Every type of the model keeps the rules for field lists and survives each format.
struct FieldListTests {
  static let types: [any Record.Type] = [
    ACLDecision.self, ACLPolicy.self, ACLPolicyLink.self, ACLPolicyListStub.self, ACLRole.self, ACLRoleLink.self,
    ACLToken.self, ACLTokenListStub.self, JobACL.self, OneTimeToken.self, ResolveCallerRequest.self,
    ResolveCallerResponse.self, Workload.self,
    IdentitySelector.self, NodeSignIdentityRequest.self, SignedIdentity.self, VariableReader.self,
    Action.self, Affinity.self, AgentHealth.self, AgentHealthResponse.self, AgentMember.self, AgentMembers.self,
    AgentSelf.self, AllocDeploymentStatus.self, AllocFileInfo.self, AllocMetric.self, AllocNetworkStatus.self,
    AllocResourceUsage.self, AllocState.self, AllocStopResponse.self, AllocatedCpuResources.self,
    AllocatedDeviceResource.self, AllocatedMemoryResources.self, AllocatedResources.self,
    AllocatedSharedResources.self, AllocatedTaskResources.self, Allocation.self, AllocationClientUpdate.self,
    AllocationDataRequest.self, AllocationListStub.self, AutopilotConfiguration.self, OperatorHealth.self,
    RaftConfiguration.self, RaftConfiguration.Server.self, ServerHealth.self,
    CNIConfig.self, CSIMountOptions.self, ChangeScript.self, CheckRestart.self,
    AllocationCondition.self, ReportedCheck.self, JobHealth.self, JobHealth.Group.self, JobVerdict.self,
    CheckResult.self, Constraint.self, Consul.self, ConsulConnect.self, ConsulExposeConfig.self,
    ConsulExposePath.self, ConsulGateway.self, ConsulGatewayBindAddress.self, ConsulGatewayProxy.self,
    ConsulGatewayTLSConfig.self, ConsulGatewayTLSSDSConfig.self, ConsulHTTPHeaderModifiers.self,
    ConsulIngressConfigEntry.self, ConsulIngressListener.self, ConsulIngressService.self,
    ConsulLinkedService.self, ConsulMeshConfigEntry.self, ConsulMeshGateway.self, ConsulProxy.self,
    ConsulSidecarService.self, ConsulTerminatingConfigEntry.self, ConsulTransparentProxy.self,
    ConsulUpstream.self, CpuStats.self, DNSConfig.self, Deployment.self, DeploymentAllocHealthRequest.self,
    DeploymentPauseRequest.self, DeploymentPromoteRequest.self, DeploymentState.self,
    DeploymentUpdateResponse.self, DesiredTransition.self, DesiredUpdates.self, DeviceAttribute.self,
    DisconnectStrategy.self, DispatchPayloadConfig.self, DrainMetadata.self, DrainSpec.self, DrainStrategy.self,
    DrainPreview.self, StrandedAllocation.self,
    InstanceDisk.self, DiskLoss.self, DiskOrder.self, DiskProgress.self,
    DriverInfo.self, EphemeralDisk.self, EvalOptions.self, Evaluation.self, EvaluationStub.self, FieldDiff.self,
    ExecHandshake.self, ExecInput.self, ExecOutput.self, ExecResult.self, ExecStreamData.self, ExecTerminalSize.self,
    FuzzyMatch.self, FuzzySearchRequest.self, FuzzySearchResponse.self, HostCPUStats.self,
    HostDiskStats.self, HostMemoryStats.self, HostNetworkInfo.self, HostStats.self, HostVolumeInfo.self,
    Job.self, JobAction.self, JobChildrenSummary.self, JobDiff.self, JobDispatchRequest.self, JobDispatchResponse.self,
    JobEvaluateRequest.self, JobListStub.self, JobPlanRequest.self, JobPlanResponse.self,
    JobRegisterRequest.self, JobRegisterResponse.self, JobRevertRequest.self, JobScaleStatus.self,
    JobStabilityRequest.self, JobStabilityResponse.self, JobSubmission.self, JobSummary.self,
    JobTagRequest.self, JobTask.self, JobUI.self, JobUILink.self, JobValidateRequest.self,
    JobValidateResponse.self, JobVersionTag.self, JobVersionsResponse.self, JobsParseRequest.self,
    JoinResponse.self, KeyringRequest.self, KeyringResponse.self,
    LogConfig.self, MemoryStats.self, MigrateStrategy.self, Multiregion.self,
    MultiregionOverridden.self,
    MultiregionRegion.self, MultiregionStrategy.self, NUMAResource.self, Namespace.self,
    NamespaceCapabilities.self, NamespaceNodePoolConfiguration.self, NetworkResource.self, Node.self,
    NodeAllocationsMessage.self, NodeCpuResources.self, NodeDevice.self, NodeDeviceLocality.self,
    NodeDeviceResource.self, NodeDiskResources.self, NodeDrainRequest.self, NodeDrainResponse.self,
    NodeEmitEventsRequest.self, NodeEmitEventsResponse.self,
    NodeEvent.self, NodeHeartbeatResponse.self, NodeListStub.self, NodeMemoryResources.self, NodeMetadata.self,
    NodeMetadataRequest.self,
    NodeNetworkAddress.self, NodeNetworkResource.self, NodePool.self, NodePoolSchedulerConfiguration.self,
    NodeRegisterRequest.self, NodeReservedCpuResources.self, NodeReservedDiskResources.self,
    NodeProcessorResources.self, ProcessorTopology.self, ProcessorCore.self, JobWhyResponse.self, JobWhyGroup.self,
    JobWhyRelaxation.self, JobWhyRequirement.self, NodeReservedMemoryResources.self, NodeReservedNetworkResources.self,
    NodeReservedResources.self,
    NodeResources.self, NodeScoreMeta.self, NodeServerInfo.self, NodeUpdateAllocationsRequest.self,
    NodeUpdateAllocationsResponse.self, NodeUpdateDrainRequest.self, NodeUpdateEligibilityRequest.self,
    NodeUpdateResponse.self, NodeUpdateStatusRequest.self, NodeVariablesRequest.self, NodeVariablesResponse.self,
    NodeWatchAllocationsRequest.self, NodeServicesRequest.self, NumberedJob.self,
    CatalogCheck.self, CatalogDetails.self, CatalogEntry.self, CatalogInstance.self, CatalogNode.self,
    CatalogInterest.self, CatalogMessage.self, CatalogRecords.self, NodeCatalogRequest.self, NodeCatalogResponse.self,
    Intention.self, IntentionDecision.self, MeshEndpoint.self, MeshRoot.self, MeshRootList.self, MeshTrust.self,
    NodeMeshCertificateRequest.self, NodeMeshRequest.self, SignedMeshCertificate.self,
    NodeServicesResponse.self, ObjectDiff.self, OfferedService.self,
    ParameterizedJobConfig.self, PeriodicConfig.self, PeriodicForceResponse.self, PlanAnnotations.self,
    Port.self, PortMapping.self, PreemptionConfig.self, PressureStats.self, RequestedDevice.self,
    RescheduleEvent.self, ReschedulePolicy.self, RescheduleTracker.self, ResourceUsage.self, Resources.self,
    RestartPolicy.self, RootKey.self, RootKeyRotation.self,
    AuthMethod.self, AuthMethodConfig.self, AuthMethodListStub.self, BindingRule.self, BindingRuleListStub.self,
    IntroductionTokenRequest.self, IntroductionTokenResponse.self, LoginRequest.self, OIDCAuthURLResponse.self,
    OIDCClientAssertion.self, OIDCClientAssertionKey.self, OIDCRequest.self,
    ScalingEvent.self, ScalingPolicy.self, ScalingPolicyListStub.self,
    ClusterScaling.self, ScalingOperation.self, NodeRemoval.self, AutoscalerPolicyStatus.self,
    AllocationUsageRequest.self, AllocationUsageResponse.self, AllocationUsage.self,
    ScalingRequest.self, SchedulerConfiguration.self, SchedulerConfigurationResponse.self,
    SchedulerSetConfigurationResponse.self, SearchRequest.self, SearchResponse.self, Service.self,
    ServiceCheck.self, ServiceRegistration.self, ServiceRegistrationListStub.self, ServiceRegistrationStub.self,
    ServiceWeights.self, SidecarTask.self, Spread.self, SpreadTarget.self, StreamFrame.self, TaskArtifact.self,
    TaskCSIPluginConfig.self, TaskDiff.self, TaskEvent.self, TaskGroup.self, TaskGroupDiff.self,
    TaskGroupScaleStatus.self, TaskGroupSummary.self, TaskLifecycle.self, TaskResourceUsage.self,
    TaskSchedule.self, TaskScheduleCron.self, TaskSecret.self, TaskState.self, Template.self,
    UpdateStrategy.self, Variable.self, VariableLock.self, VariableMetadata.self, Vault.self, VolumeMount.self,
    VolumeRequest.self,
    CSIClaim.self, CSIClaimRequest.self, CSIClaimResponse.self, CSIControllerInfo.self, CSIEndedClaims.self,
    CSIExternalVolume.self, CSIExternalVolumes.self, CSIFailure.self, CSIInfo.self, CSINodeInfo.self, CSIPlugin.self,
    CSIPluginRequest.self, CSIPluginResponse.self, CSISnapshot.self, CSISnapshots.self, CSITopology.self,
    CSITopologyRequest.self, CSIVolume.self, CSIVolumeCapability.self, CSIVolumeListStub.self, CSIVolumes.self,
    DynamicHostVolume.self, HostVolumeAccess.self, HostVolumeCapability.self, HostVolumeClaim.self,
    HostVolumeMessage.self, HostVolumeOutcome.self, NodeRecordRunsRequest.self, NodeRecordRunsResponse.self,
    HostVolumeDataRequest.self, HostVolumeMove.self, VolumeArchiveStatus.self,
    VolumeBackupPolicy.self, VolumeBackup.self, VolumeTransfer.self, BackupManifest.self, BackupManifests.self,
    DataCopy.self, DataCopyList.self, DataCopyRequest.self, HandOver.self, NodeData.self,
    TaskRun.self, DeploymentFailure.self, LogLines.self,
    WaitConfig.self,
    SourceChange.self, VariableRevision.self, TemplateStatus.self, TemplateOrder.self, TemplatePromotionResponse.self,
    ResolvedImage.self, ImageHistory.self,
    ImageLookupRequest.self, ImageLookupResponse.self,
    QuotaSpec.self, QuotaLimit.self, QuotaResources.self, QuotaStorage.self, QuotaUsage.self, NetworkPolicy.self,
    EgressObservation.self,
    Dependency.self, Prerequisite.self, DependencyLink.self, BatchQueueConfiguration.self, BatchQueueWeights.self,
    QueuedJob.self, QueueTenant.self,
    WorkloadIdentity.self,
    RebalanceRequest.self, RebalanceResponse.self, RebalanceResponse.Move.self, RestartBatch.self,
    RestartBatchRequest.self, Checkpoint.self, TrafficLimits.self,
  ]

  @Test func theListAboveIsComplete() throws {
    let sources = URL(filePath: Programs.packageFolder + "/Sources/Core/Model")
    var names: Set<String> = []
    for file in try FileManager.default.subpathsOfDirectory(atPath: sources.path) where file.hasSuffix(".swift") {
      let text = try String(contentsOf: sources.appending(path: file), encoding: .utf8)
      for line in text.split(separator: "\n").map({ $0.drop { $0 == " " } })
      where line.hasPrefix("public struct ") && line.contains(": Record") {
        names.insert(String(line.dropFirst("public struct ".count).prefix { $0 != ":" }))
      }
    }
    #expect(names == Set(Self.types.map { String(describing: $0) }))
  }

  @Test func rules() {
    func check<R: Record>(_ type: R.Type) { #expect(FieldListCheck(type).problems == [], "\(type)") }
    for type in Self.types { check(type) }
  }

  @Test func formats() throws {
    func check<R: Record>(_ type: R.Type) throws {
      var value = R()
      var filler = Filler()
      value.visit(&filler)
      let json = JSON.encode(value)
      let read = try JSON.decode(type, from: json)
      #expect(JSON.encode(read) == json, "\(type)")
      let binary = Binary.encode(value)
      let back = try Binary.decode(type, from: binary)
      #expect(Binary.encode(back) == binary, "\(type)")
      if !filler.partial {
        #expect(read == value, "\(type)")
        #expect(back == value, "\(type)")
      }
      #expect(filler.count > 0 || type == ConsulMeshConfigEntry.self, "\(type)")
    }
    for type in Self.types { try check(type) }
  }
}

/// Gives every field a value that is not zero: the first of a few JSON texts that the field takes.
struct Filler: FieldVisitor {
  static let fillsFields = true
  private static let texts = [
    "7", "true", #""text""#, #""0a1b2c3d-4e5f-4a6b-8c7d-8e9fa0b1c2d3""#, #""2017-07-25T23:36:26.106431265Z""#,
    #""Zm9v""#, #"["a","b"]"#, "[7,8]", #"["0a1b2c3d-4e5f-4a6b-8c7d-8e9fa0b1c2d3"]"#, #"{"k":7,"l":8}"#, #"{"k":true}"#,
    #"{"k":"a","l":"b"}"#, #"{"k":["a","b"]}"#, #"{"k":{"l":"m"}}"#, #"{"k":{}}"#, "[{},{}]", #"{"k":[{}]}"#, "{}",
  ]
  var count = 0
  /// Whether a field is not in every format, so that the whole can't come back equal.
  var partial = false

  mutating func field<T: FieldValue>(_ tag: Int, _ name: StaticString, _ value: inout T, _ options: FieldOptions) {
    if options.contains(.jsonOnly) || options.contains(.binaryOnly) { partial = true }
    for text in Self.texts {
      guard let candidate = try? JSON.decode(T.self, from: text), candidate != T.zeroValue || text == "{}" else {
        continue
      }
      value = candidate
      count += 1
      return
    }
  }
}
