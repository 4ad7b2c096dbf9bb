internal import BaseEncoding
import Codec
public import Model

extension Node {
  /// The class of nodes that answer every constraint alike, but for those about unique attributes: a digest over what
  /// constraints can see. Keys that begin with `unique.` are what tells nodes of a class apart.
  public func computeClass() -> String {
    var visible = Node()
    visible.datacenter = self.datacenter
    visible.nodeClass = self.nodeClass
    visible.nodePool = self.nodePool
    visible.attributes = self.attributes.filter { !$0.key.hasPrefix("unique.") }
    visible.meta = self.meta.filter { !$0.key.hasPrefix("unique.") }
    visible.hostNetworks = self.hostNetworks.mapValues { network in
      var shape = HostNetworkInfo()
      shape.name = network.name
      return shape
    }
    visible.hostVolumes = self.hostVolumes.mapValues { volume in
      var shape = HostVolumeInfo()
      shape.readOnly = volume.readOnly
      shape.id = volume.id.isEmpty ? "" : "dynamic"
      shape.access = volume.access
      return shape
    }
    visible.drivers = self.drivers.mapValues { driver in
      var shape = DriverInfo()
      shape.attributes = driver.attributes.filter { !$0.key.hasPrefix("unique.") }
      shape.detected = driver.detected
      shape.healthy = driver.healthy
      return shape
    }
    // A plugin that becomes healthy changes the class, which has system jobs evaluated.
    visible.csiNodePlugins = self.csiNodePlugins.filter(\.value.healthy).mapValues { _ in CSIInfo() }
    var resources = NodeResources()
    resources.devices = (self.nodeResources?.devices ?? []).map { device in
      var shape = device
      // How many there are and how many work is what decides; which ones they are tells nodes of a class apart.
      shape.instances = device.instances.map {
        var instance = NodeDevice()
        instance.healthy = $0.healthy
        (instance.shares, instance.attributes) = ($0.shares, $0.attributes)
        return instance
      }.sorted { $0.healthy && !$1.healthy }
      return shape
    }
    // Modes and named host networks decide whether a group's network can be had; addresses tell nodes of a class apart.
    resources.nodeNetworks = (self.nodeResources?.nodeNetworks ?? []).map { network in
      var shape = NodeNetworkResource()
      shape.mode = network.mode
      shape.addresses = network.addresses.map { address in
        var name = NodeNetworkAddress()
        name.alias = address.alias
        return name
      }
      return shape
    }
    visible.nodeResources = resources
    visible.status = .initializing
    visible.schedulingEligibility = .eligible
    let bytes = Binary.encode(visible)
    // 128 bits: nobody meets a collision by chance, and making one only puts one's own node into a wrong class.
    return "v1:" + zeroPadded(XXHash64.hash(bytes), to: 16, radix: 16)
      + zeroPadded(XXHash64.hash(bytes, seed: 0x5352_4149), to: 16, radix: 16)
  }
}
