internal import Linux

/// The kernel accepts a cgroup's disk weight also where no disk is shared by weights.
public enum DiskWeights {
  /// Whether any disk has the scheduler BFQ, or the cost model of cgroup v2. Blocks.
  public static var areInUse: Bool {
    let models = CgroupFile.text("/sys/fs/cgroup/io.cost.qos") ?? ""
    if CgroupFile.sum(models, key: "enable") > 0 { return true }

    // A container may have no /sys/block.
    let disks = (try? FileDescriptor.open("/sys/block", [.readOnly, .directory]).entries()) ?? []
    return disks.contains { disk in
      let schedulers = CgroupFile.brief("/sys/block/\(disk.name)/queue/scheduler") ?? ""
      return schedulers.split(whereSeparator: \.isWhitespace).contains("[bfq]")
    }
  }
}
