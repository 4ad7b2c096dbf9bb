internal import Codec
internal import DNS
internal import Model
internal import ServerConnection
package import Workload

/// Has the node follow its own instances and the names in the domain `consul` that a group spells out, so that they resolve in an
/// outage even if no task has asked for them yet.
package final class NamedServicesHook: AllocationHook {
  package static let name: String = "named_services"

  private let feed: CatalogFeed?
  private var held: [CatalogTopic] = []
  private var isActive: Bool = false

  package init(_ catalog: BuiltInCatalog?) { feed = catalog?.feed }

  package func prerun(in context: isolated any HookContext) async throws(HookFailure) { await restore(in: context) }

  package func restore(in context: isolated any HookContext) async {
    isActive = feed != nil
    update(in: context)
  }

  package func update(in context: isolated any HookContext) {
    guard isActive else { return }
    var texts: [String] = Array(context.plan.job.meta.values) + context.plan.group.meta.values
    for task in context.plan.group.tasks {
      texts += Array(task.env.values) + task.meta.values
      texts += task.templates.compactMap(\.embeddedTmpl) + Self.strings(in: .object(task.config))
    }
    texts.removeAll { $0.lowercased().utf8.firstRange(of: ".consul".utf8) == nil }
    if !texts.isEmpty { texts = context.groupEnvironment.interpolation(texts) }
    var topics: [CatalogTopic] = Array(Set(texts.flatMap(Self.topics)).prefix(1000))

    // Following each of these services whole would send every change of a large job to all of its nodes.
    if context.plan.group.allServices.contains(where: \.isConsul) {
      topics.append(CatalogTopic(.offers, context.plan.allocation.nodeID.description))
    }
    hold(topics)
  }

  package func postrun(in context: isolated any HookContext) async throws(HookFailure) {
    isActive = false
    hold([])
  }

  private func hold(_ topics: [CatalogTopic]) {
    feed?.hold(topics)
    feed?.release(held)
    held = topics
  }

  private static func strings(in value: JSONValue) -> [String] {
    value.stringValue.map { [$0] }
      ?? (value.arrayValue ?? value.objectValue?.members.map(\.value) ?? []).flatMap(strings)
  }

  static func topics(in text: String) -> [CatalogTopic] {
    func isOfName(_ byte: UInt8) -> Bool {
      (97...122).contains(byte | 0x20) || (48...57).contains(byte) || "-_.".utf8.contains(byte)
    }
    return text.utf8.split { !isOfName($0) }.filter { $0.contains(UInt8(ascii: ".")) }
      .compactMap {
        DNSName(String(decoding: $0.drop { $0 == UInt8(ascii: "-") }, as: UTF8.self)).flatMap(CatalogName.init)
      }.flatMap(\.topics)
  }
}
