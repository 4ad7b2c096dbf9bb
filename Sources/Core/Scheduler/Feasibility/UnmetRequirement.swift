package import Codec
import Model

/// Something that a group asks of a node, and that some node does not offer.
package enum UnmetRequirement: Hashable {
  /// With the node's status, or `draining` or `ineligible`.
  case readiness(String)
  case pool
  case datacenter
  /// As the job has written it.
  case constraint(String)
  case driver(String)
  case networkMode(String)
  case hostNetwork(String, port: String)
  case staticPort(UInt16, label: String)
  case hostVolume(String, HostVolumeNeed)
  case csi(CSIObstacle)
  case devices(DeviceShortage)
  case amount(Int, of: Quantity)
  case allocationLimit
  case distinctHosts
  case unsetProperty(String)
  case distinctProperty(String, limit: Int)
  /// The node would do, but there are too few for the whole job.
  case allAtOnce

  package enum Quantity {
    case cpu, memory, disk, cores, devices
  }

  package enum HostVolumeNeed: Hashable {
    case present, writable, unwritten
    case ready(inNamespace: String)
    case capability(access: String, attachment: String)
    /// With the id of a dynamic volume.
    case claimed(Identifier)
  }

  /// What is counted, where a node may have some of it.
  package var quantity: Quantity? {
    switch self {
    case .amount(_, let quantity): quantity
    case .devices(.inUse(let requests, _)) where requests.count == 1: .devices
    default: nil
    }
  }
}
