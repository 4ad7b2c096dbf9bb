internal import Codec
internal import ConsulAPI
internal import Model
internal import Services

/// An instance as `/v1/catalog/service` lists it: its node's and its own fields side by side.
struct ConsulCatalogService: Record {
  private var node: ConsulNode = ConsulNode()
  private var service: ConsulService = ConsulService()
  private var createIndex: UInt64 = 0
  private var modifyIndex: UInt64 = 0

  init() {}

  init(_ instance: CatalogInstance) {
    let converted = ConsulInstance(instance)
    (node, service) = (converted.node, converted.service)
    (createIndex, modifyIndex) = (instance.service.createIndex, instance.service.modifyIndex)
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &node.id)
    v.field(2, "Node", &node.name)
    v.field(3, "Address", &node.address)
    v.field(4, "Datacenter", &node.datacenter)
    v.field(5, "TaggedAddresses", &node.taggedAddresses)
    v.field(6, "NodeMeta", &node.meta, .emptyCollection)
    v.field(7, "ServiceID", &service.id)
    v.field(8, "ServiceName", &service.name)
    v.field(9, "ServiceTags", &service.tags, .emptyCollection)
    v.field(10, "ServiceAddress", &service.address)
    v.field(11, "ServiceTaggedAddresses", &service.taggedAddresses)
    v.field(12, "ServiceWeights", &service.weights)
    v.field(13, "ServiceMeta", &service.meta)
    v.field(14, "ServicePort", &service.port)
    v.field(15, "ServiceEnableTagOverride", &service.enableTagOverride)
    v.field(16, "CreateIndex", &createIndex)
    v.field(17, "ModifyIndex", &modifyIndex)
  }
}

/// A node with its services, which one route lists and another maps by id.
struct ConsulNodeServices<Services: FieldValue>: Record {
  var node: ConsulNode = ConsulNode()
  var services: Services = .zeroValue

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Node", &node)
    v.field(2, "Services", &services, .emptyCollection)
  }
}
