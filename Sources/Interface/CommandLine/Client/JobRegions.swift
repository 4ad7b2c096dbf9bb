internal import Model

extension Invocation {
  /// The same command line for the region that a job belongs to. The job's own region comes before the flags and the
  /// environment. If a multiregion job has no block for that region, its first region is taken.
  func inRegion(of job: Job) -> Invocation {
    let (given, regions) = (settings.region, job.regionNames)
    if let first = regions.first {
      return asking(region: [job.region, given].compactMap { $0 }.first(where: regions.contains) ?? first)
    }
    guard let own = job.region, !own.isEmpty else { return self }
    guard own == "global" else { return asking(region: own) }
    // Many files say "global" and mean no region in particular.
    let exists: Bool = given == nil && (try? client.get("/v1/regions") as [String])?.contains(own) == true
    return exists ? asking(region: own) : self
  }

  /// The table of a multiregion rollout's deployments, after an empty line; empty for any other deployment.
  func rolloutTable(_ deployment: Deployment) -> Printed {
    let path: String = "/v1/job/\(deployment.jobID.pathEncoded)"
    guard let rollout = deployment.rolloutID,
      let history: JobVersionsResponse = try? client.get(path + "/versions", namespace: deployment.namespace),
      let job = history.versions.first(where: { $0.version == deployment.jobVersion })
    else { return "" }
    let rows: [[String]] = job.regionNames.map { region in
      guard
        let all: [Deployment] = try? asking(region: region).client.get(
          path + "/deployments", namespace: deployment.namespace)
      else { return ["\(region) (error)", "<none>", "<none>"] }
      let own: Deployment? = all.first { $0.rolloutID == rollout }
      return [region, own.map { shown($0.id) } ?? "<none>", own?.status.rawValue ?? "<none>"]
    }
    return "\n\nMultiregion Deployment\n" + Table.columns(["Region", "ID", "Status"], rows)
  }
}
