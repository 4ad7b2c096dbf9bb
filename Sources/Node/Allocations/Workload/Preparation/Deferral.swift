/// A step of a standby's preparation that is left to the task's start, when the old allocation has stopped.
package struct Deferral: Equatable, Sendable, CustomStringConvertible {
  /// Why an input that is not there now may be there at the start.
  package enum Cause: Equatable, Sendable {
    case otherTask(String)
    /// It lies in another task's directory.
    case otherDirectory
    /// An artifact that is deferred itself goes there.
    case laterArtifact
    case volume
    case keptDisk
    /// Devices and the mesh bring files and variables.
    case deviceOrMesh
    /// The allocation's network does not exist yet.
    case ownAddress
    /// It comes from a port or a service of the job.
    case ownServer
    /// It depends on a secret or a template that is deferred itself.
    case laterVariables
    /// A template reads files, which may change until the start.
    case readsFiles
    case lenient
  }

  /// Such as `template "local/app.conf"`, or the sentence of a failure.
  package let subject: String
  package let cause: Cause

  package init(_ subject: String, because cause: Cause) {
    self.subject = subject
    self.cause = cause
  }

  package var description: String { "Left to the task's start, because \(reason): \(subject)" }

  private var reason: String {
    switch cause {
    case .otherTask(let name): "task \"\(name)\" may supply it"
    case .otherDirectory: "it lies in another task's directory"
    case .laterArtifact: "an artifact that is fetched then may supply it"
    case .volume: "a volume may supply it"
    case .keptDisk: "the previous allocation's disk may supply it"
    case .deviceOrMesh: "a device or the mesh may supply it"
    case .ownAddress: "the allocation has no address yet"
    case .ownServer: "the job itself serves it"
    case .laterVariables: "some variables are known only then"
    case .readsFiles: "it reads files"
    case .lenient: "the job has prepare = \"lenient\""
    }
  }
}
