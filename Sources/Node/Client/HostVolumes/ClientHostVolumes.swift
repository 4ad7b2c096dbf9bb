internal import Codec
internal import Model
internal import Transport

extension Client {
  /// Answers a method of `HostVolumeRPC`. The servers have the node's new fingerprint before they get the answer.
  func changeHostVolume(_ request: RPCRequest) async throws(RPCError) -> [UInt8] {
    let volume: DynamicHostVolume = try ClientMethod.decoded(request)
    let outcome: HostVolumeOutcome = await hostVolumes.perform(request.method, on: volume)
    await lookAgain()
    return Binary.encode(outcome)
  }
}
