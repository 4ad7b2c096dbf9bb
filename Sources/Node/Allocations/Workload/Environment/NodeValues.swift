internal import Codec
package import Model

/// What `${node…}`, `${attr…}` and `${meta…}` stand for on a node.
package enum NodeValues {
  package static func all(of node: Node, region: String) -> [String: String] {
    var values = [
      "node.unique.id": node.id.description, "node.unique.name": node.name, "node.datacenter": node.datacenter,
      "node.region": region, "node.class": node.nodeClass, "node.pool": node.nodePool,
    ]
    for (name, value) in node.attributes { values["attr." + name] = value }
    for (name, value) in node.meta { values["meta." + name] = value }
    return values
  }
}
