internal import Codec
internal import Model
internal import Net

extension ReportedCheck {
  /// The check that no job declares, and that exists only while it fails: the host lacks an address of the allocation.
  init(missing address: IPAddress, of service: OfferedService) {
    self.init()
    name = "address"
    self.service = service.name
    task = service.task
    portLabel = service.portLabel
    status = .critical
    output = "the node has lost the address \(address): restore it, or drain the node"
  }
}

extension CatalogCheck {
  /// The same check, as the catalog has it.
  init(missing address: IPAddress, of service: OfferedService, in allocation: Identifier) {
    let check = ReportedCheck(missing: address, of: service)
    self.init()
    id = "_nomad-address-\(allocation)-\(service.task)-\(service.name)-\(service.portLabel)"
    name = check.name
    status = check.status.rawValue
    output = check.output
  }
}
