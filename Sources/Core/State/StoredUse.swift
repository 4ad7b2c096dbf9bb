import Codec
public import Model

/// What the servers store for one namespace that has a quota.
struct StoredUse: Sendable {
  /// One version of a job.
  private struct VersionKey: Comparable, Sendable {
    let index: UInt64
    let job: Name

    static func < (left: VersionKey, right: VersionKey) -> Bool {
      left.index == right.index ? left.job < right.job : left.index < right.index
    }
  }

  private struct Version: Sendable {
    let bytes: Int
    /// Its job, and the allocations that run or ran it. These keep it in memory after the job has dropped it.
    var holders: Int = 0
  }

  /// Jobs, allocations, evaluations and variables. Volumes are few, and are counted when they are asked for.
  var objects: Int = 0
  var jobBytes: Int = 0
  var variableBytes: Int = 0
  private var versions: OrderedTable<VersionKey, Version> = .init()

  /// Adds a holder of a version, or with -1 removes one. A version counts once, however many hold it.
  mutating func hold(_ job: Job, _ times: Int) {
    let key: VersionKey = Self.key(of: job)
    let old: Version? = versions[key]
    var version: Version = old ?? Version(bytes: job.storedBytes)
    version.holders += times

    jobBytes -= old?.bytes ?? 0
    guard version.holders > 0 else {
      versions.remove(key)
      return
    }
    jobBytes += version.bytes
    versions.set(key, version)
  }

  /// What it frees that a job drops this version.
  func bytesFreed(byDropping job: Job) -> Int {
    versions[Self.key(of: job)].map { $0.holders == 1 ? $0.bytes : 0 } ?? 0
  }

  private static func key(of job: Job) -> VersionKey { VersionKey(index: job.jobModifyIndex ?? 0, job: Name(job.id)) }
}

extension State {
  mutating func meter(job key: JobKey, from old: StoredJob?, to new: StoredJob?) {
    changeUse(of: key.namespace) { use in
      // The new ones first, so that a version which stays is not measured again.
      for version in new?.versions ?? [] { use.stored.hold(version.spec.value, 1) }
      for version in old?.versions ?? [] { use.stored.hold(version.spec.value, -1) }

      use.stored.jobBytes += (new?.attachedBytes ?? 0) - (old?.attachedBytes ?? 0)
      use.stored.objects += (new == nil ? 0 : 1) - (old == nil ? 0 : 1)
    }
  }

  mutating func meterRecord(of allocation: StoredAllocation, _ times: Int) {
    changeUse(of: allocation.jobKey.namespace) { use in
      use.stored.hold(allocation.job.value, times)
      use.stored.objects += times
    }
  }

  mutating func meter(_ evaluation: Evaluation, _ times: Int) {
    changeUse(of: evaluation.namespace) { $0.stored.objects += times }
  }

  mutating func meter(_ variable: StoredVariable, _ times: Int) {
    changeUse(of: variable.namespace) { use in
      use.stored.variableBytes += times * variable.sealed.bytes.count
      use.stored.objects += times
    }
  }
}

extension StateReader {
  /// The bytes of variables under a quota.
  public func variableBytes(ofQuota name: String) -> Int { sum(of: \.variableBytes, underQuota: name) }

  /// The bytes of the jobs' versions under a quota, with what is attached to them.
  public func jobBytes(ofQuota name: String) -> Int { sum(of: \.jobBytes, underQuota: name) }

  /// The number of jobs, allocations, evaluations, variables and volumes under a quota.
  public func objects(ofQuota name: String) -> Int {
    let onHosts: Int = hostVolumes.count { quotaName(of: $0.value.value.namespace) == name }
    let ofPlugins: Int = csiVolumes.count { quotaName(of: $0.key.namespace) == name }
    return sum(of: \.objects, underQuota: name) + onHosts + ofPlugins
  }

  /// The capacity of the host volumes under a quota.
  public func hostVolumeMB(ofQuota name: String) -> Int {
    hostVolumes.reduce(0) { $0 &+ (quotaName(of: $1.value.value.namespace) == name ? $1.value.value.quotaMB : 0) }
  }

  private func sum(of figure: KeyPath<StoredUse, Int>, underQuota name: String) -> Int {
    quotaUse.reduce(0) { $0 + ($1.value.quota == name ? $1.value.stored[keyPath: figure] : 0) }
  }
}

extension Job {
  var storedBytes: Int { Binary.encode(self).count }
}

extension JobSubmission {
  var storedBytes: Int {
    let texts: [String] = [source, format, variables, namespace, jobID] + variableFlags.flatMap { [$0.key, $0.value] }
    return texts.reduce(0) { $0 + $1.utf8.count }
  }
}

extension ScalingEvent {
  var storedBytes: Int { message.utf8.count + (meta.isEmpty ? 0 : JSON.encode(meta).count) }
}

extension JobVersionTag {
  var storedBytes: Int { name.utf8.count + description.utf8.count }
}

extension StoredJob {
  /// What users can attach to its versions: sources, tags and the texts of scaling events.
  fileprivate var attachedBytes: Int {
    let ofVersions: Int = versions.reduce(0) { sum, version in
      sum + (version.submission?.value.storedBytes ?? 0) + (version.tag?.storedBytes ?? 0)
    }
    return scalingEvents.values.joined().reduce(ofVersions) { $0 + $1.storedBytes }
  }
}

extension DynamicHostVolume {
  /// An enforced volume has a file system of its own, which takes this much however little it may hold.
  private static let smallestEnforcedMB: Int = 16

  /// What it counts for: its capacity, or the most that it asks for while that is not known. Each backup on a node counts
  /// as much again, since every file may have changed.
  public var quotaMB: Int {
    let onNodes = backups.filter(\.bucket.isEmpty)
    let replaced = onNodes.count(where: \.isReplacedData)
    let booked = backup.map { $0.bucket.isEmpty ? $0.keep : 0 } ?? 0
    return capacityMB &* (1 + replaced + max(booked, onNodes.count - replaced))
  }

  private var capacityMB: Int {
    let bytes: Int64 = capacityBytes > 0 ? capacityBytes : max(requestedCapacityMinBytes, requestedCapacityMaxBytes)
    guard bytes > 0 else { return 0 }

    let size: Int = Int((bytes - 1) >> 20) + 1
    return parameters[Self.enforceCapacity] == "true" ? max(size, Self.smallestEnforcedMB) : size
  }
}
