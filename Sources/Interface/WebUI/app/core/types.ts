// The parts of the HTTP API's records that the UI reads. Empty lists and maps may come as null.

export type List<T> = T[] | null;
export type Dictionary<T> = Record<string, T> | null;

export interface JobName {
  ID: string;
  Namespace: string;
}

export interface Service {
  Name: string;
  Provider: string;
  Connect: {
    SidecarService: { Proxy: { Upstreams: List<{ DestinationName: string }> } | null } | null;
    Gateway: { Ingress: { Listeners: List<{ Services: List<{ Name: string }> }> } | null } | null;
  } | null;
}

export interface TaskAction {
  Name: string;
  Command: string;
  Args: List<string>;
}

export interface Task {
  Actions: List<TaskAction>;
  Name: string;
  Driver: string;
  Services: List<Service>;
  Config: Dictionary<unknown>;
  Resources: { CPU: number; MemoryMB: number };
}

export interface TaskGroup {
  Name: string;
  Count: number;
  Tasks: Task[];
  Services: List<Service>;
  Update: { MaxParallel: number; MinHealthyTime: number; HealthyDeadline: number } | null;
  Scaling: { Min: number; Max: number } | null;
  Dependency?: object;
}

export interface Job extends JobName {
  Status: string;
  Name: string;
  Region: string | null;
  Dependency?: object;
  Multiregion: { Regions: List<{ Name: string }> } | null;
  Type: string;
  Priority: number;
  Version: number;
  Stable: boolean;
  Stop: boolean;
  ParentID: string;
  Dispatched: boolean;
  NodePool: string;
  Datacenters: List<string>;
  SubmitTime: number;
  JobModifyIndex: number;
  TaskGroups: TaskGroup[];
  Meta: Dictionary<string>;
  Periodic: { Spec: string; Specs: List<string>; TimeZone: string } | null;
  ParameterizedJob: { Payload: string; MetaRequired: List<string>; MetaOptional: List<string> } | null;
  VersionTag: { Name: string; Description: string } | null;
  UI: { Description: string; Links: List<{ Label: string; URL?: string; Url?: string }> } | null;
}

export interface AllocationState {
  ID: string;
  Group: string;
  NodeID: string;
  ClientStatus: string;
  JobVersion: number;
}

export interface HealthCounts {
  Wanted: number;
  Running: number;
  Passing: number;
  Reason: string;
  WaitReason?: string;
}

export interface JobHealth extends HealthCounts {
  Status: string;
  AllocID: string;
  Groups: List<HealthCounts & { Name: string }>;
}

/** An entry of `/v1/jobs/statuses`. */
export interface JobStatus extends JobName {
  Name: string;
  Type: string;
  NodePool: string;
  Version: number;
  SubmitTime: number;
  Status: string;
  Stop: boolean;
  Health?: JobHealth;
  ParentID: string;
  DispatchMeta?: Dictionary<string>;
  GroupCountSum: number;
  Allocs: List<AllocationState>;
  ChildStatuses: List<string>;
  LatestDeployment: {
    ID: string;
    IsActive: boolean;
    JobVersion: number;
    Status: string;
    StatusDescription: string;
    RequiresPromotion: boolean;
    AllAutoPromote: boolean;
  } | null;
}

export interface Submission {
  Source: string;
  Format: string;
  Variables: string;
  VariableFlags: Dictionary<string>;
}

export interface TaskEvent {
  Type: string;
  Time: number;
  DisplayMessage: string;
  Details: Dictionary<string>;
}

export interface TaskState {
  State: string;
  Failed: boolean;
  Restarts: number;
  Paused?: string;
  StartedAt: string | null;
  Events: List<TaskEvent>;
}

export interface Port {
  Label: string;
  Value: number;
  To: number;
  HostIP: string;
}

export interface TaskResources {
  Cpu: { CpuShares: number };
  Memory: { MemoryMB: number; MemoryMaxMB: number };
}

/** An allocation as lists have it. */
export interface AllocationStub {
  ID: string;
  Name: string;
  Namespace: string;
  JobID: string;
  JobVersion?: number;
  TaskGroup: string;
  NodeID: string;
  NodeName: string;
  ClientStatus: string;
  ClientDescription: string;
  EndCause?: string;
  DesiredStatus: string;
  DesiredDescription: string;
  TaskStates: Dictionary<TaskState>;
  DeploymentStatus: { Canary: boolean; Healthy: boolean | null } | null;
  AllocatedResources: { Tasks: Dictionary<TaskResources>; Shared: { Ports: List<Port> } } | null;
  NextAllocation: string;
  Standby?: boolean;
  CreateTime: number;
  ModifyTime: number;
}

export interface Allocation extends AllocationStub {
  Job: Job;
  EvalID: string;
  PreviousAllocation: string;
  PreemptedByAllocation: string;
}

export interface DeviceFigure {
  IntNumeratorVal?: number | null;
  IntDenominatorVal?: number | null;
  Unit?: string;
}

export interface DeviceStats {
  Name: string;
  InstanceStats: Dictionary<{ Summary: DeviceFigure | null; Stats: { Attributes: Dictionary<DeviceFigure> } | null }>;
}

export interface ResourceUsage {
  MemoryStats: { RSS: number; Usage: number } | null;
  CpuStats: { TotalTicks: number } | null;
  Pressure?: Record<string, { Percent: number } | undefined>;
  DeviceStats: List<DeviceStats>;
}

export interface AllocationUsage {
  ResourceUsage: ResourceUsage | null;
  Tasks: Dictionary<{ ResourceUsage: ResourceUsage | null }>;
}

export interface Deployment {
  ID: string;
  Namespace: string;
  JobID: string;
  JobVersion: number;
  Status: string;
  StatusDescription: string;
  RollbackVersion?: number;
  CreateTime: number;
  TaskGroups: Dictionary<{
    AutoRevert: boolean;
    AutoPromote: boolean;
    Promoted: boolean;
    DesiredCanaries: number;
    DesiredTotal: number;
    PlacedAllocs: number;
    HealthyAllocs: number;
    UnhealthyAllocs: number;
    PreparingAllocs?: number;
    Preparation?: string;
    RequireProgressBy: string | null;
  }>;
}

export interface PlacementMetric {
  NodesEvaluated: number;
  CoalescedFailures: number;
  ClassFiltered: Dictionary<number>;
  ConstraintFiltered: Dictionary<number>;
  DimensionExhausted: Dictionary<number>;
}

export interface Evaluation {
  ID: string;
  Namespace: string;
  JobID: string;
  Status: string;
  StatusDescription: string;
  TriggeredBy: string;
  Priority: number;
  NodeID: string;
  DeploymentID: string;
  PreviousEval: string;
  NextEval: string;
  BlockedEval: string;
  WaitUntil: string | null;
  CreateTime: number;
  FailedTGAllocs: Dictionary<PlacementMetric>;
}

export interface FieldDiff {
  Type: string;
  Name: string;
  Old: string;
  New: string;
  Annotations: List<string>;
}

export interface Diff {
  Type: string;
  Name?: string;
  Fields: List<FieldDiff>;
  Objects: List<Diff>;
  TaskGroups?: List<Diff>;
  Tasks?: List<Diff>;
  Annotations?: List<string>;
}

export interface DriverInfo {
  Detected: boolean;
  Healthy: boolean;
  HealthDescription: string;
}

export interface Capacity {
  Cpu: { CpuShares: number };
  Memory: { MemoryMB: number };
  Disk: { DiskMB: number };
}

export interface DeviceGroup {
  Vendor: string;
  Type: string;
  Name: string;
  Instances: List<{ ID: string; Healthy: boolean; HealthDescription: string }>;
}

/** A node as lists have it. */
export interface NodeStub {
  ID: string;
  Name: string;
  Address?: string;
  SeraiVersion?: string;
  Datacenter: string;
  NodePool: string;
  NodeClass: string;
  Status: string;
  StatusDescription: string;
  Drain: boolean;
  SchedulingEligibility: string;
  Drivers: Dictionary<DriverInfo>;
  NodeResources: (Capacity & { Devices: List<DeviceGroup> }) | null;
  ReservedResources: Capacity | null;
}

export interface ClientNode extends NodeStub {
  HTTPAddr: string;
  Attributes: Dictionary<string>;
  Meta: Dictionary<string>;
  HostVolumes: Dictionary<{ Path: string; ReadOnly: boolean }>;
  DrainStrategy: { ForceDeadline: string; IgnoreSystemJobs: boolean } | null;
  Events: List<{ Message: string; Subsystem: string; Timestamp: string }>;
}

export interface NodeUsage {
  ID: string;
  Allocations: number;
  CPU: number;
  MemoryMB: number;
  DiskMB: number;
}

export interface HostStats {
  /** MHz. */
  CPUTicksConsumed: number;
  Memory: { Total: number; Used: number };
  AllocDirStats: { Size: number; Used: number } | null;
  DeviceStats: List<DeviceStats>;
  /** Seconds. */
  Uptime: number;
}

export interface Namespace {
  Name: string;
  Description: string;
  Quota: string;
  Isolation?: string;
  ServiceNames?: string[];
  NodePoolConfiguration: { Default: string; Allowed: List<string>; Denied: List<string> } | null;
  NetworkPolicy?: { Default: string; Egress: List<string> };
  Capabilities: Dictionary<List<string>>;
  Meta: Dictionary<string>;
  ModifyIndex: number;
}

export interface Member {
  Name: string;
  Addr: string;
  Port: number;
  Status: string;
  Tags: Record<string, string>;
}

export interface ServerHealth {
  Healthy: boolean;
  FailureTolerance: number;
  Servers: List<{
    ID: string;
    Name: string;
    Address: string;
    Leader: boolean;
    Voter: boolean;
    Healthy: boolean;
    LastContact: string | number;
    LastTerm: number;
    LastIndex: number;
    StableSince: string;
  }>;
}

export interface Token {
  ModifyIndex: number;
  AccessorID: string;
  SecretID: string;
  Name: string;
  Type: string;
  Global: boolean;
  Policies: List<string>;
  Roles: List<{ ID: string; Name: string }>;
  CreateTime: string;
  ExpirationTime: string | null;
}
