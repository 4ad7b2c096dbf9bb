internal import GRPC

// The messages of the device service.

struct DeviceFingerprint: ProtoMessage {
  var groups: [DeviceGroup] = []

  mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &groups) }
}

struct DeviceGroup: ProtoMessage {
  var vendor: String = ""
  var type: String = ""
  var name: String = ""
  var devices: [DetectedDevice] = []
  var attributes: [Entry<AttributeMessage>] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &vendor)
    v.field(2, &type)
    v.field(3, &name)
    v.field(4, &devices)
    v.field(5, &attributes)
  }
}

struct DetectedDevice: ProtoMessage {
  var id: String = ""
  var isHealthy: Bool = false
  var healthDescription: String = ""
  var pciBusID: Scalar<String>?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &id)
    v.field(2, &isHealthy)
    v.field(3, &healthDescription)
    v.field(4, &pciBusID)
  }
}

struct ReserveRequest: ProtoMessage {
  var ids: [String] = []

  mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &ids) }
}

struct Reservation: ProtoMessage {
  var variables: [String: String] = [:]
  var mounts: [MountMessage] = []
  var devices: [DeviceNodeMessage] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &variables)
    v.field(2, &mounts)
    v.field(3, &devices)
  }
}

struct DeviceStatsResponse: ProtoMessage {
  var groups: [DeviceGroupStats] = []

  mutating func visit(_ v: inout some ProtoVisitor) { v.field(1, &groups) }
}

struct DeviceGroupStats: ProtoMessage {
  var vendor: String = ""
  var type: String = ""
  var name: String = ""
  var instances: [Entry<DeviceStats>] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &vendor)
    v.field(2, &type)
    v.field(3, &name)
    v.field(4, &instances)
  }
}

struct DeviceStats: ProtoMessage {
  var summary: StatValue?
  var stats: StatObject?
  var time: TimeMessage?

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &summary)
    v.field(2, &stats)
    v.field(3, &time)
  }
}

struct StatObject: ProtoMessage {
  var nested: [Entry<StatObject>] = []
  var attributes: [Entry<StatValue>] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &nested)
    v.field(2, &attributes)
  }
}

struct StatValue: ProtoMessage {
  var floatNumerator: Scalar<Double>?
  var floatDenominator: Scalar<Double>?
  var intNumerator: Scalar<Int64>?
  var intDenominator: Scalar<Int64>?
  var string: Scalar<String>?
  var bool: Scalar<Bool>?
  var unit: String = ""
  var description: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &floatNumerator)
    v.field(2, &floatDenominator)
    v.field(3, &intNumerator)
    v.field(4, &intDenominator)
    v.field(5, &string)
    v.field(6, &bool)
    v.field(7, &unit)
    v.field(8, &description)
  }
}
