internal import ClientConfig
internal import Codec
internal import DriverManagement
public import Images
internal import Log
internal import Model
internal import Runner
internal import Transport
internal import Workload

/// Removes the images that no task needs.
extension Client {
  /// Removes every image that no task holds, whatever its age.
  public func pruneImages(includingLoaded: Bool) async throws(ImageError) -> RemovedImages {
    try await releaseImagesOfEndedAllocations()
    return try await images.prune(includingLoaded: includingLoaded)
  }

  /// Copies a directory of the host into a named volume of the container drivers.
  public func importVolume(_ order: VolumeImportOrder) async throws(ImageError) {
    try await DriverSettings.importVolume(order, configuration)
  }

  func lookUpImages(_ request: ImageLookupRequest) async throws(RPCError) -> ImageLookupResponse {
    guard let runner = runners[request.allocation] else {
      throw RPCError(.notFound, "allocation \(request.allocation) is not on this node")
    }
    var response: ImageLookupResponse = ImageLookupResponse()
    do throws(ClientError) { response.digests = try await runner.lookUpImages(of: request.tasks) } catch {
      throw RPCError(.invalid, error.message)
    }
    return response
  }

  /// One round of garbage collection. Returns the time until the next.
  func collectImages() async -> Duration {
    do throws(ImageError) {
      try await releaseImagesOfEndedAllocations()
      for image in try await images.collectGarbage().images {
        log.info("removed an unused image", ["id": image.id, "names": "\(image.names)"])
      }
    } catch {
      log.error("cannot remove unused images", ["error": error.message])
    }
    return min(
      .nanoseconds(configuration.garbageCollection.interval.count), max(images.settings.unusedImageAge, .seconds(1)))
  }

  /// Leases are reconciled with the allocations, so that neither a crash nor a failed start can leak one.
  private func releaseImagesOfEndedAllocations() async throws(ImageError) {
    for holder in try await images.holders() {
      guard let id = Identifier(holder.prefix { $0 != "/" }) else { continue }
      if let runner = runners[id] ?? givenUp[id] {
        guard await runner.isFinished else { continue }
      } else if unexplained[id] != nil || !endingOrphans.isEmpty {
        continue
      }
      await images.release(holder: holder)
    }
  }
}
